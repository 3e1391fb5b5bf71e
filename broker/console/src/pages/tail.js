// Streams the newest records of a topic into the page. The broker renders and escapes the rows.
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

  const show = (rows) => {
    const template = Object.assign(document.createElement("template"), { innerHTML: rows });
    for (const row of template.content.children) row.className = "new";
    body.prepend(template.content);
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
      show(news.rows);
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

  // New rows would push an expanded record out of sight.
  body.addEventListener("change", () => source && stop("paused"));

  button.hidden = false;
  button.addEventListener("click", () => (source ? stop("paused") : start()));
  if (document.hidden) isResting = true;
  else start();
})();
