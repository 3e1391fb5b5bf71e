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
  let isResting = false;

  const cell = (row, text, name) => {
    const cell = row.insertCell();
    cell.className = name;
    if (text === null) {
      cell.append(Object.assign(document.createElement("i"), { textContent: "null" }));
    } else {
      cell.textContent = text;
    }
  };

  const show = (record) => {
    const row = body.insertRow(0);
    row.className = "new";
    cell(row, record.time, "time");
    cell(row, String(record.partition), "number");
    cell(row, String(record.offset), "number");
    cell(row, record.key, "data");
    cell(row, record.value, "data");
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
    source = new EventSource(`${table.dataset.tail}?from=${from}`);
    button.textContent = "Pause";
    button.setAttribute("aria-pressed", "true");
    state.textContent = "following";
    source.onmessage = (event) => {
      const news = JSON.parse(event.data);
      news.records.forEach(show);
      shown = event.lastEventId;
      state.textContent = news.passed_over > 0 ? `following; ${news.passed_over} skipped` : "following";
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
