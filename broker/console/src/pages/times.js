// The script of every page: it shows times in the browser's zone, and sends the times that the user
// enters with their offset. times.rs renders the elements that it converts.
"use strict";
{
  const twoDigits = (number) => String(number).padStart(2, "0");
  const dayOf = (time) => [time.getFullYear(), time.getMonth() + 1, time.getDate()].map(twoDigits).join("-");
  const clockOf = (time) => [time.getHours(), time.getMinutes(), time.getSeconds()].map(twoDigits).join(":");
  const zones = new Intl.DateTimeFormat(undefined, { timeZoneName: "short" });

  // Returns the local time in the format of ISO 8601, without an offset.
  function civil(time) {
    const fraction = time.getMilliseconds() > 0 ? time.toISOString().slice(-5, -1) : "";
    return `${dayOf(time)}T${clockOf(time)}${fraction}`;
  }

  function withOffset(time) {
    const minutes = Math.abs(time.getTimezoneOffset());
    const sign = time.getTimezoneOffset() > 0 ? "-" : "+";
    return `${civil(time)}${sign}${twoDigits(Math.floor(minutes / 60))}:${twoDigits(minutes % 60)}`;
  }

  // Parses a date, or a time without an offset. Returns null for any other text, which the broker
  // then reads or rejects.
  function parseLocal(text) {
    const parts = /^(\d{4})-?(\d\d)-?(\d\d)(?:[T ](\d\d)(?::?(\d\d)(?::?(\d\d)(?:[.,](\d+))?)?)?)?$/i.exec(text.trim());
    if (!parts) return null;
    const [year, month, day, hour = "00", minute = "00", second = "00", fraction = ""] = parts.slice(1);
    const time = new Date(`${year}-${month}-${day}T${hour}:${minute}:${second}.${fraction.padEnd(3, "0")}`);
    // Browsers read 30 February as a day in March.
    return time.getDate() === Number(day) ? time : null;
  }

  function convertTimes() {
    for (const element of document.querySelectorAll("time:not([title])")) {
      const time = new Date(element.dateTime);
      element.title = element.dateTime;
      element.textContent = element.textContent
        .replace(/\d{4}-\d\d-\d\d/, dayOf(time))
        .replace(/\d\d:\d\d(:\d\d)?/, (clock) => clockOf(time).slice(0, clock.length))
        .replace("UTC", () => zones.formatToParts(time).find((part) => part.type === "timeZoneName").value);
    }
  }

  function convertInput(input) {
    const given = input.dataset.time ? new Date(input.dataset.time) : null;
    if (given) input.value = civil(given);
    const shown = input.value;
    input.form.addEventListener("formdata", ({ formData }) => {
      // A local time is ambiguous when the clocks go back, so one that is unchanged is not parsed.
      const time = given && input.value === shown ? given : parseLocal(input.value);
      if (time) formData.set(input.name, withOffset(time));
    });
  }

  // A heading names the zone and not its offset, which may differ from row to row.
  for (const heading of document.querySelectorAll("[data-zone]")) {
    heading.textContent = heading.textContent.replace("UTC", zones.resolvedOptions().timeZone ?? "local time");
  }
  document.querySelectorAll("input[data-time]").forEach(convertInput);
  convertTimes();
  new MutationObserver(convertTimes).observe(document.body, { childList: true, subtree: true });
}
