// Uses the log viewer in a real browser, on a laptop's screen. Arguments: http://HOST:PORT DIR
//
// The topic "events" has 300 log events, 200 ms apart. Every tenth is an error, and they come from seven hosts in turn. The topic "large"
// has more than a page can search at once, and only its oldest record contains "needle". Screenshots are saved in DIR.
"use strict";
const { chromium } = require("playwright-core");
const path = require("node:path");
const assert = require("node:assert");
const { faultsOf } = require("./console_checks.js");

const [address, dir] = process.argv.slice(2);
const LAPTOP = { width: 1366, height: 768 };

const rowsOf = (page) => page.locator("table.records tbody tr");
const click = (page, name) => page.getByRole("button", { name, exact: true }).first().click();

// Waits until the search has ended, with a summary that matches.
async function counted(page, summary) {
  await page.locator(".summary", { hasText: summary }).waitFor();
  await page.locator("progress").waitFor({ state: "hidden" });
}

async function look(page, name) {
  for (const colorScheme of ["dark", "light"]) {
    await page.emulateMedia({ colorScheme });
    await page.screenshot({ path: path.join(dir, `viewer-${name}-${colorScheme}.png`) });
  }
  assert.deepEqual(await faultsOf(page), [], name);
}

async function twentyEventsFit(page) {
  await page.goto(`${address}/topics/events/records?value=upstream`);
  await counted(page, /^30 matches in 300 records/);
  assert.ok((await rowsOf(page).first().locator("mark:visible").count()) > 0, "matches must be marked");
  await page.goto(`${address}/topics/events/records`);
  await counted(page, /^300 matches/);
  assert.match(await page.innerText(".legend"), /30 error\s+270 info/);
  const twentieth = await rowsOf(page).nth(19).boundingBox();
  await look(page, "events");
  assert.ok(twentieth.y + twentieth.height <= LAPTOP.height, `the twentieth event is at ${twentieth.y}`);
  await page.getByText("Older records").click();
  await rowsOf(page).nth(99).waitFor();
}

async function aClickFilters(page) {
  await page.goto(`${address}/topics/events/records`);
  await click(page, "web-3");
  await click(page, "Filter for this value");
  await counted(page, /^43 matches/);
  await rowsOf(page).first().getByRole("checkbox").click();
  await click(page, "200");
  await look(page, "filter");
  await click(page, "Filter out this value");
  await counted(page, /^5 matches/);
  assert.equal(await page.inputValue("[name=where]"), "host.name=web-3 http.response.status_code!=200");
}

async function aTopValueFilters(page) {
  await page.goto(`${address}/topics/events/records?where=log.level%3Derror`);
  await click(page, "host.name");
  const menu = page.getByRole("dialog");
  await menu.getByText("In all matches (30)").waitFor();
  await look(page, "values");
  await menu.getByRole("button", { name: "web-3", exact: true }).click();
  await counted(page, /^5 matches/);
}

// The browser is in New York, whose clocks go back on 1 November 2026.
async function timesAreLocalAndAddressesHaveOffsets(page) {
  const parameter = (name) => new URL(page.url()).searchParams.get(name);
  await page.goto(`${address}/topics/events/records`);
  assert.equal(await page.locator("th").first().innerText(), "Time (America/New_York)");
  const time = rowsOf(page).first().locator("time");
  const local = new Date(await time.getAttribute("datetime")).toLocaleString("sv", { timeZone: "America/New_York" });
  assert.equal((await time.innerText()).slice(0, -4), local);

  // This is the second 01:30 of that night.
  await page.goto(`${address}/topics/events/records?to=2026-11-01T06:30`);
  await page.getByText(/Before 2026-11-01 01:30:00\sEST/).click();
  assert.equal(await page.inputValue("[name=to]"), "2026-11-01T01:30:00");
  await page.fill("[name=from]", "2026-07-01 09:00");
  await Promise.all([page.waitForURL(/from=/), click(page, "Apply")]);
  assert.deepEqual(["from", "to"].map(parameter), ["2026-07-01T09:00:00-04:00", "2026-11-01T01:30:00-05:00"]);

  await page.goto(`${address}/groups/readers/reset`);
  await page.getByLabel("Time (America/New_York)").fill("2026-01-31T09:00");
  await Promise.all([page.waitForURL(/time=/), click(page, "Preview")]);
  assert.equal(parameter("time"), "2026-01-31T09:00:00-05:00");
  assert.equal(await page.inputValue("[name=time]"), "2026-01-31T09:00");
}

async function aBarZooms(page) {
  await page.goto(`${address}/topics/events/records`);
  await counted(page, /^300 matches/);
  const bar = page.locator(".histogram g").nth(10);
  const counts = (await bar.textContent()).split(": ")[1].match(/\d+/g);
  await bar.click();
  await counted(page, new RegExp(`^${counts.reduce((sum, count) => sum + Number(count), 0)} matches`));
  await page.locator(".menu summary").first().click();
  await look(page, "times");
  await click(page, "Last hour");
  await counted(page, /^300 matches/);
  assert.match(page.url(), /records\?from=-1h$/);
}

async function aLongSearchStreamsAndCanBeCancelled(page) {
  const search = `${address}/topics/large/records?value=needle`;
  // The request is held back, so that the search cannot end before the click.
  await page.route("**/search?*", () => {}, { times: 1 });
  await page.goto(search);
  await page.locator("progress").waitFor();
  assert.equal(await rowsOf(page).count(), 0, "the page alone must not reach the match");
  await Promise.all([page.waitForEvent("requestfailed", (request) => request.url().includes("/search?")), click(page, "Cancel")]);
  await page.getByText("The search was cancelled").waitFor();

  await page.goto(search);
  await counted(page, /^1 match in/);
  assert.equal(await rowsOf(page).locator("mark").innerText(), "needle");
}

async function liveRowsAreSortedByTime(page) {
  const row = (second) => `<tr><td><time datetime="2026-01-31T14:30:${second}Z">14:30:${second}</time></td></tr>`;
  const update = (seconds) => `data: ${JSON.stringify({ rows: seconds.map(row).join(""), skipped: 0, notes: [] })}\n\n`;
  // The last record is far too late to be sorted in.
  const body = [["10.100", "10.500"], ["10.900", "10.300"], ["01.000"]].map(update).join("");
  await page.route("**/topics/events/tail?*", (route) => route.fulfill({ contentType: "text/event-stream", body }), { times: 1 });
  await page.goto(`${address}/topics/events/records`);
  await page.locator("tr.new").nth(4).waitFor();
  const seconds = (await page.locator("tr.new").allTextContents()).map((time) => time.slice(-6));
  assert.deepEqual(seconds, ["01.000", "10.900", "10.500", "10.300", "10.100"]);
}

async function main() {
  const browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args: ["--no-sandbox", "--disable-gpu"] });
  try {
    const page = await (await browser.newContext({ viewport: LAPTOP, timezoneId: "America/New_York", locale: "en-US" })).newPage();
    const errors = [];
    page.setDefaultTimeout(60_000);
    page.on("pageerror", (error) => errors.push(String(error)));
    page.on("console", (message) => message.type() === "error" && errors.push(message.text()));
    for (const step of [twentyEventsFit, aClickFilters, aTopValueFilters, timesAreLocalAndAddressesHaveOffsets]) await step(page);
    for (const step of [aBarZooms, aLongSearchStreamsAndCanBeCancelled, liveRowsAreSortedByTime]) await step(page);
    assert.deepEqual(errors, []);
  } finally {
    await browser.close();
  }
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
