// The script of the records page: it continues the search, follows new records, zooms, lists top
// values, and filters by a click. The broker renders and escapes all HTML.
"use strict";

const results = document.querySelector(".results");
const find = (selector) => results.querySelector(selector);
const table = find("table");
const found = table.tBodies[0];
const columns = results.dataset.columns.split(",").filter((name) => name !== "-");

// A longer URL would be rejected. Above this length the positions are omitted, and each stream
// begins at the end that it finds.
const POSITIONS_MAX = 16000;
const positions = (text) => (text.length <= POSITIONS_MAX ? text : "");

// Returns an address of the topic, with the query of this page and these changes to it.
function address(path, changes) {
  const query = new URLSearchParams(results.dataset.query);
  for (const [name, value] of Object.entries(changes)) query.set(name, value);
  return `/topics/${results.dataset.topic}/${path}?${query}`;
}

const create = (tag, properties) => Object.assign(document.createElement(tag), properties);

function parseRows(html) {
  const rows = [...create("template", { innerHTML: html }).content.children];
  rows.forEach(offerFilters);
  return rows;
}

// A screen reader announces every assignment, so this skips those that change nothing.
function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

// ---- The search

// The number of running searches. The next page can be loaded while the matches are still being
// counted.
let searches = 0;

// Yields the lines of a response, parsed as JSON.
async function* updatesOf(response) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let read = await reader.read(); !read.done; read = await reader.read()) {
    const lines = (rest + read.value).split("\n");
    rest = lines.pop();
    yield* lines.map((line) => JSON.parse(line));
  }
}

async function refusalOf(response) {
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  return page.querySelector("main h1 + p")?.textContent ?? `The broker answered with status ${response.status}.`;
}

function showNotes(notes) {
  setText(find("[data-notes]"), notes.join(" "));
  find("[data-notes]").hidden = notes.length === 0;
}

// Replaces the rows of a table's body. A row that stays keeps its state, such as being expanded.
function showRows(body, fresh) {
  const id = (row) => row.querySelector("a.cell").getAttribute("href").split("?")[0];
  const old = new Map([...body.rows].map((row) => [id(row), row]));
  const rows = fresh.map((row) => old.get(id(row)) ?? row);
  if (rows.length !== old.size || rows.some((row, at) => row !== body.rows[at])) body.replaceChildren(...rows);
}

function showNext(at) {
  const next = find("[data-next]");
  next.hidden = !at;
  if (at) next.href = address("records", { at });
}

// Streams a search, and passes each update to `show`. Closing the page aborts the request, and the
// broker then stops.
async function search(changes, show) {
  const [progress, cancel, summary] = ["progress", "[data-cancel]", ".summary"].map(find);
  const request = new AbortController();
  const abort = () => request.abort();
  cancel.addEventListener("click", abort);
  window.addEventListener("pagehide", abort);
  progress.removeAttribute("value");
  progress.hidden = cancel.hidden = false;
  searches += 1;
  showNotes([]);
  let last = null;
  try {
    const response = await fetch(address("search", { columns: results.dataset.columns, ...changes }), { signal: request.signal });
    if (!response.ok) throw new Error(await refusalOf(response));
    for await (last of updatesOf(response)) {
      progress.value = last.progress;
      showNotes(last.notes);
      if (last.stops_early) find("[data-stops-early]").hidden = false;
      show(last);
    }
    if (!last?.done) throw new Error("The broker closed the connection.");
  } catch (error) {
    const done = `after ${Math.floor(100 * (last?.progress ?? 0))} % of the records`;
    showNotes([request.signal.aborted ? `The search was cancelled ${done}.` : `The search failed ${done}. ${error.message}`]);
  }
  searches -= 1;
  progress.hidden = cancel.hidden = searches === 0;
  setText(find("[data-announcement]"), summary.textContent);
}

// Counts all matches. If the page has stopped at its budget, this also completes its rows.
function countAll(chart) {
  const isCutShort = !find("[data-notes]").hidden;
  let latest = null;
  chart.hidden = false;
  if (isCutShort) showNext(null);
  return search({ shown: positions(results.dataset.shown) }, (update) => {
    setText(find(".summary"), update.summary);
    chart.innerHTML = update.histogram;
    if (!isCutShort || table.tBodies[table.tBodies.length - 1] !== found) return;
    find("[data-reason]").innerHTML = update.reason ?? "";
    // The search begins again, so it takes a moment to catch up with the page.
    if (update.rows !== null) latest = parseRows(update.rows);
    if (latest && (update.next !== null || latest.length >= found.rows.length)) {
      showRows(found, latest);
      latest = null;
    }
    showNext(update.next);
  });
}

// Appends the next page to the table.
async function loadMore(event) {
  event.preventDefault();
  const at = new URL(event.target.href).searchParams.get("at");
  const body = table.createTBody();
  let next = null;
  showNext(null);
  await search({ at }, (update) => {
    if (update.rows !== null) showRows(body, parseRows(update.rows));
    next = update.next;
  });
  // A page that is incomplete can be requested again.
  if (next === null) body.remove();
  showNext(next ?? at);
}

// ---- The histogram

// Zooms to a bar on a click or on Enter, and to several bars when the pointer is dragged across
// them.
function offerZoom(chart) {
  let first = null;
  const bars = () => [...chart.querySelectorAll("g")];
  const timesOf = (...ends) => ends.flatMap((bar) => [bar.dataset.from, bar.dataset.to]).sort();
  const zoom = (times) => location.assign(address("records", { from: times[0], to: times.at(-1) }));
  const choose = (times) => bars().forEach((bar) => bar.classList.toggle("chosen", bar.dataset.from >= times[0] && bar.dataset.to <= times.at(-1)));
  const barAt = (event) => document.elementFromPoint(event.clientX, event.clientY)?.closest(".histogram g");

  chart.addEventListener("pointerdown", (event) => (first = event.button === 0 ? barAt(event) : null));
  chart.addEventListener("pointermove", (event) => first && barAt(event) && choose(timesOf(first, barAt(event))));
  chart.addEventListener("pointerup", (event) => first && barAt(event) && zoom(timesOf(first, barAt(event))));
  chart.addEventListener("pointerleave", () => {
    first = null;
    choose([]);
  });
  chart.addEventListener("keydown", (event) => {
    const chosen = chart.querySelector(".chosen");
    const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (event.key === "Enter" && chosen) zoom(timesOf(chosen));
    const bar = step && (chosen ? bars()[bars().indexOf(chosen) + step] : bars().at(step > 0 ? 0 : -1));
    if (!bar) return;
    choose(timesOf(bar));
    setText(find("[data-announcement]"), bar.textContent);
  });
}

// ---- Filters by a click

function offerFilter(element, field, value) {
  // A value that was cut off would match nothing.
  if (value.endsWith("…")) return;
  Object.assign(element.dataset, { field, value });
  Object.assign(element, { role: "button", tabIndex: 0, ariaHasPopup: "dialog" });
}

// Makes the values of a row clickable: those in its columns and, once it is expanded, its JSON
// fields and its headers.
function offerFilters(row) {
  for (const value of row.querySelectorAll("td.field > span")) {
    offerFilter(value, table.tHead.rows[0].cells[value.parentElement.cellIndex].textContent, value.textContent);
  }
  if (!row.querySelector(":checked")) return;
  for (const header of row.querySelectorAll(".notes > span:not(.poor)")) {
    const [name, ...value] = header.textContent.split(": ");
    offerFilter(header, `header:${name}`, value.join(": "));
  }
  const path = [];
  for (const node of row.querySelector(".json")?.childNodes ?? []) {
    const text = node.textContent;
    if (!node.matches?.("span")) {
      for (const character of text) {
        if ("{[".includes(character)) path.push(null);
        if ("}]".includes(character)) path.pop();
      }
    } else if (!text.endsWith("…")) {
      const value = node.matches(".literal") ? text : JSON.parse(text);
      if (node.matches(".member")) path[path.length - 1] = value;
      else if (path.some(Boolean)) offerFilter(node, path.filter((name) => name !== null).join("."), value);
    }
  }
}

// Opens a menu with a title and some content.
function openMenu(anchor, title, content) {
  const menu = create("div", { className: "choices", popover: "auto", role: "dialog", ariaLabel: title, tabIndex: -1 });
  menu.append(create("code", { textContent: title }), ...content);
  menu.addEventListener("toggle", (event) => event.newState === "closed" && menu.remove());
  results.append(menu);
  menu.showPopover();
  placeMenu(menu, anchor);
  (menu.querySelector("button") ?? menu).focus();
  return menu;
}

// Moves a menu below an element, or above it if it does not fit there.
function placeMenu(menu, anchor) {
  const { left, top, bottom } = anchor.getBoundingClientRect();
  menu.style.left = `${Math.max(0, Math.min(left, innerWidth - menu.offsetWidth - 16))}px`;
  menu.style.top = `${Math.max(0, bottom + menu.offsetHeight < innerHeight ? bottom : top - menu.offsetHeight)}px`;
}

function openChoices(element) {
  const { field, value } = element.dataset;
  const choice = (label, changes) => create("button", { textContent: label, onclick: () => location.assign(address("records", changes)) });
  // Without a column for the message, the last one takes the remaining width, and stays last.
  const added = columns.length > 0 ? columns.toSpliced(table.querySelector(".time + .value, .value + .field") ? columns.length : -1, 0, field) : ["message", field];
  openMenu(element, `${field} = ${value}`, [
    choice("Filter for this value", { field, is: value }),
    choice("Filter out this value", { field, not: value }),
    create("button", { textContent: "Show the top values", onclick: () => openTopValues(element, field) }),
    columns.includes(field)
      ? choice("Remove the column", { columns: columns.filter((name) => name !== field).join(",") || "-" })
      : choice("Add a column", { columns: added.join(",") }),
  ]);
}

// ---- Top values

// Streams the top values of a field into a menu. Closing the menu cancels the search.
async function openTopValues(anchor, field) {
  const list = create("div", { className: "values" });
  const state = create("p", { className: "quiet", role: "status", textContent: "Counting…" });
  const menu = openMenu(anchor, `Top values of ${field}`, [list, state]);
  const request = new AbortController();
  menu.addEventListener("toggle", (event) => event.newState === "closed" && request.abort());
  list.addEventListener("click", ({ target }) => {
    if (target.matches("button")) location.assign(address("records", { field, [target.name]: target.value }));
  });
  try {
    const response = await fetch(address("values", { top: field }), { signal: request.signal });
    if (!response.ok) throw new Error(await refusalOf(response));
    let last = null;
    for await (last of updatesOf(response)) {
      list.innerHTML = last.values;
      setText(state, [...(last.done ? [] : ["Counting…"]), ...last.notes].join(" "));
      placeMenu(menu, anchor);
    }
    if (!last?.done) throw new Error("The broker closed the connection.");
  } catch (error) {
    setText(state, error.message);
  }
}

function offerTopValues(heading) {
  const field = heading.textContent;
  const button = create("button", { textContent: field, title: `Top values of ${field}`, ariaHasPopup: "dialog" });
  button.addEventListener("click", () => openTopValues(button, field));
  heading.replaceChildren(button);
}

// ---- The tail

// Producers send their batches at different moments, so a record can arrive this much later than a
// newer one.
const LATE_MAX_MS = 2000;
const timeOf = (row) => Date.parse(row.querySelector("time")?.dateTime);

// Adds a row at the top, but below those that are slightly newer. A record with a wrong time thus
// neither hides nor stays at the top.
function insertByTime(body, row) {
  const isSlightlyNewer = (other) => timeOf(other) > timeOf(row) && timeOf(other) <= timeOf(row) + LATE_MAX_MS;
  body.insertBefore(row, [...body.rows].find((other) => !isSlightlyNewer(other)) ?? null);
}

// Streams new records into the top of the table, until the button pauses it.
function follow(button) {
  const ROWS_MAX = 200;
  const live = table.insertBefore(document.createElement("tbody"), found);
  const state = find("[data-tail-state]");
  let source = null;
  let shown = results.dataset.shown;
  let skipped = 0;
  let isResting = false;

  const show = (html) => {
    const oldestFirst = parseRows(html).reverse().sort((one, other) => timeOf(one) - timeOf(other));
    for (const row of oldestFirst) {
      row.classList.add("new");
      insertByTime(live, row);
    }
    if (live.rows.length > ROWS_MAX) live.classList.add("dropped");
    while (live.rows.length > ROWS_MAX) live.deleteRow(-1);
  };

  const stop = (why) => {
    if (source) source.close();
    source = null;
    button.textContent = "Follow";
    button.setAttribute("aria-pressed", "false");
    state.textContent = why;
  };

  const start = () => {
    source = new EventSource(address("tail", { columns: results.dataset.columns, shown: positions(shown) }));
    button.textContent = "Pause";
    button.setAttribute("aria-pressed", "true");
    state.textContent = "following";
    source.onmessage = (event) => {
      const news = JSON.parse(event.data);
      show(news.rows);
      shown = event.lastEventId;
      skipped += news.skipped;
      setText(state, ["following", ...(skipped > 0 ? [`${skipped} offsets skipped`] : []), ...news.notes].join("; "));
    };
    source.onerror = () => {
      if (source && source.readyState === EventSource.CLOSED) stop("the broker closed the connection");
      else state.textContent = "reconnecting";
    };
  };

  // A hidden page releases its connection: a browser allows only six per broker, across all of its
  // pages.
  document.addEventListener("visibilitychange", () => {
    if (document.hidden && source) {
      stop("paused in the background");
      isResting = true;
    } else if (!document.hidden && isResting) {
      isResting = false;
      start();
    }
  });

  // New rows would push the record that the user looks at out of sight.
  for (const target of [table, find("[data-next]")]) target.addEventListener("click", () => source && stop("paused"));

  button.hidden = false;
  button.addEventListener("click", () => (source ? stop("paused") : start()));
  if (document.hidden) isResting = true;
  else start();
}

// ---- The start

[...found.rows].forEach(offerFilters);
table.querySelectorAll("th.column").forEach(offerTopValues);
table.addEventListener("change", (event) => offerFilters(event.target.closest("tr")));
table.addEventListener("click", (event) => {
  const value = event.target.closest("[data-field]");
  // The click that ends a selection of text is not meant for the value.
  if (value && getSelection().isCollapsed) openChoices(value);
});
table.addEventListener("keydown", (event) => {
  if (!event.target.matches("[data-field]") || !["Enter", " "].includes(event.key)) return;
  event.preventDefault();
  event.target.click();
});
for (const type of ["click", "keydown"]) {
  document.addEventListener(type, (event) => {
    const menu = document.querySelector(".menu[open]");
    if (menu && (type === "click" ? !menu.contains(event.target) : event.key === "Escape")) menu.open = false;
  });
}
find("[data-next]").addEventListener("click", loadMore);
if (find("button[data-tail]")) follow(find("button[data-tail]"));
if (find(".histogram")) {
  offerZoom(find(".histogram"));
  countAll(find(".histogram"));
}
