// Checks the broker's pages in a real browser. Arguments: http://HOST:PORT TOPIC GROUP DIR
//
// Opens every page in light and dark mode, on a desktop and on a phone. Nothing may be loaded from another host, logged to the browser's
// console or wider than the window, and axe must find no violation. Then a record that is written while the page is open must appear in the
// tail. Screenshots are saved in DIR.
"use strict";
const { chromium } = require("playwright-core");
const fs = require("node:fs");
const path = require("node:path");
const assert = require("node:assert");
const { SIZES, faultsOf } = require("./console_checks.js");

const [address, topic, group, dir] = process.argv.slice(2);
const PAGES = {
  overview: "/", topics: "/topics?sort=size&internal=1", topic: `/topics/${encodeURIComponent(topic)}`, groups: "/groups",
  group: `/groups/${encodeURIComponent(group)}`, brokers: "/brokers", transactions: "/transactions",
  schemas: "/schemas", broker: "/brokers/1", events: "/events", missing: "/topics/never",
  clients: "/clients", deleted: "/deleted-topics", columns: "/topics/events/records?where=log.level%3Derror",
};

async function look(browser, scheme, size, faults) {
  const context = await browser.newContext({ viewport: SIZES[size], colorScheme: scheme });
  const page = await context.newPage();
  const complain = (what) => faults.push(`${scheme} ${size} ${page.url()}: ${what}`);
  page.on("request", (request) => {
    if (!request.url().startsWith(address)) complain(`loads from another host: ${request.url()}`);
  });
  page.on("console", (message) => {
    // Browsers also log a 404 of the page itself.
    if (message.type() === "error" && !message.text().includes("404")) complain(message.text());
  });
  page.on("pageerror", (error) => complain(String(error)));
  for (const [name, at] of Object.entries(PAGES)) {
    const answer = await page.goto(address + at, { waitUntil: "load" });
    if (answer.status() !== (name === "missing" ? 404 : 200)) complain(`status ${answer.status()}`);
    (await faultsOf(page)).forEach(complain);
    await page.screenshot({ path: path.join(dir, `${name}-${scheme}-${size}.png`), fullPage: true });
  }
  await context.close();
}

// Waits until the page follows the topic. The parent process then writes a record.
async function follow(browser) {
  const page = await browser.newPage();
  await page.goto(`${address}${PAGES.topic}`);
  await page.waitForFunction(() => document.querySelector("[data-tail-state]").textContent === "following");
  await page.waitForTimeout(0);
  console.log("FOLLOWING");
  await page.waitForSelector("tr.new >> text=<b>seen as it comes</b>", { timeout: 30_000 });
  assert.equal(await page.locator("tr.new b").count(), 0, "markup in a record must be shown as text");
  for (const pause of ["button[data-tail]", "tr.new input"]) {
    await page.click(pause);
    await page.waitForFunction(() => document.querySelector("[data-tail-state]").textContent === "paused");
    await page.click("button[data-tail]");
  }
  await page.close();
}

// The topic `events` has 300 log events, of which every tenth is an error.
async function filterAndDownload(browser) {
  const page = await browser.newPage();
  await page.goto(`${address}/topics/events/records`);
  await page.fill("input[name=where]", "log.level=error http.response.status_code>=500");
  await Promise.all([page.waitForURL(/where=/), page.keyboard.press("Enter")]);
  assert.equal(await page.locator("table.records tbody tr", { hasText: "timed out" }).count(), 30);
  const [download] = await Promise.all([page.waitForEvent("download"), page.click("a[href*='/download']")]);
  assert.equal(fs.readFileSync(await download.path(), "utf8").trimEnd().split("\n").length, 30);
  await page.close();
}

// Without JavaScript, everything but the tail works.
async function withoutScripts(browser) {
  const context = await browser.newContext({ javaScriptEnabled: false });
  const page = await context.newPage();
  await page.goto(`${address}${PAGES.topic}`);
  const rows = await page.locator("table.records tbody tr").count();
  assert.ok(rows > 0, "the newest records must be shown without JavaScript");
  assert.equal(await page.locator("button[data-tail]").isVisible(), false, "the tail button must be hidden without JavaScript");
  await context.close();
}

async function main() {
  const browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args: ["--no-sandbox", "--disable-gpu"] });
  try {
    const faults = [];
    for (const scheme of ["light", "dark"]) for (const size of Object.keys(SIZES)) await look(browser, scheme, size, faults);
    assert.deepEqual(faults, []);
    await withoutScripts(browser);
    await filterAndDownload(browser);
    await follow(browser);
    console.log("SEEN");
  } finally {
    await browser.close();
  }
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
