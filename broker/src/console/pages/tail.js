// Streams the newest records of a topic into the page. Everything is inserted as text, so a record cannot inject markup.
"use strict";
(() => {
  const ROWS_MAX = 200;
  // A longer URL would be rejected. Above this length the positions are omitted, and records written in the meantime are skipped.
  const SHOWN_MAX = 16000;
  const table = document.querySelector("table[data-tail]");
  const button = document.querySelector("button[data-tail]");
  if (!table || !button || !window.EventSource) return;
  const body = table.tBodies[0];
  const state = document.querySelector("[data-tail-state]");
  let source = null;
  let shown = table.dataset.shown;
  let skipped = 0;
  let isResting = false;

  const add = (parent, tag, properties) => parent.appendChild(Object.assign(document.createElement(tag), properties));

  const cell = (row, text, className) => {
    const cell = add(row, "td", { className, textContent: text });
    if (text === null) add(cell, "i", { className: "quiet", textContent: "null" });
    return cell;
  };

  const show = (record) => {
    const row = body.insertRow(0);
    row.className = "new";
    cell(row, record.time, "time");
    cell(row, String(record.partition), "number").dataset.label = "partition";
    const offset = cell(row, "", "number");
    offset.dataset.label = "offset";
    const href = `${table.dataset.base}/${record.partition}/${record.offset}?${table.dataset.format}`;
    add(offset, "a", { className: "cell", href, textContent: record.offset });
    cell(row, record.key, "data");
    const notes = add(cell(row, record.value, "data"), "div", { className: "notes" });
    for (const [name, value] of record.headers) add(notes, "span", { className: "state", textContent: `${name}: ${value}` });
    if (record.remark.startsWith("not ")) add(notes, "span", { className: "state poor", textContent: record.remark });
    while (body.rows.length > ROWS_MAX) body.deleteRow(-1);
  };

  const stop = (why) => {
    if (source) source.close();
    source = null;
    button.textContent = "Follow";
    button.setAttribute("aria-pressed", "false");
    state.textContent = why;
  };

  const start = () => {
    const from = shown.length <= SHOWN_MAX ? shown : "";
    source = new EventSource(`${table.dataset.tail}from=${from}`);
    button.textContent = "Pause";
    button.setAttribute("aria-pressed", "true");
    state.textContent = "following";
    source.onmessage = (event) => {
      const news = JSON.parse(event.data);
      news.records.forEach(show);
      shown = event.lastEventId;
      skipped += news.passed_over;
      const text = ["following", ...(skipped > 0 ? [`${skipped} offsets skipped`] : []), ...news.notes].join("; ");
      // A screen reader announces every assignment.
      if (state.textContent !== text) state.textContent = text;
    };
    source.onerror = () => {
      if (source && source.readyState === EventSource.CLOSED) stop("the broker closed the connection");
      else state.textContent = "reconnecting";
    };
  };

  // A hidden page releases its connection: a browser allows only six per broker, across all of its pages.
  document.addEventListener("visibilitychange", () => {
    if (document.hidden && source) {
      stop("paused in the background");
      isResting = true;
    } else if (!document.hidden && isResting) {
      isResting = false;
      start();
    }
  });

  button.hidden = false;
  button.addEventListener("click", () => (source ? stop("paused") : start()));
  if (document.hidden) isResting = true;
  else start();
})();
