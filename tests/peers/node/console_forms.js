// Uses the console's forms in a real browser. Arguments: http://HOST:PORT DIR
//
// The cluster has a topic "orders", whose partitions are on other brokers, and a group "py". Screenshots are saved in DIR.
"use strict";
const { chromium } = require("playwright-core");
const path = require("node:path");
const assert = require("node:assert");
const { SIZES, faultsOf } = require("./console_checks.js");

const [address, dir] = process.argv.slice(2);
const PAGES = {
  topic: "/topics/orders", records: "/topics/orders/records?limit=8", record: "/topics/orders/records/0/3", send: "/topics/orders/send",
  "topic-settings": "/topics/orders/settings?key=retention.ms", "new-topic": "/new-topic", groups: "/groups", group: "/groups/py",
  reset: "/groups/py/reset?to=start", settings: "/settings?broker=2&q=log.re", access: "/access", refusal: "/groups/never",
};

async function look(browser, scheme, size) {
  const context = await browser.newContext({ viewport: SIZES[size], colorScheme: scheme });
  const page = await context.newPage();
  const faults = [];
  for (const [name, at] of Object.entries(PAGES)) {
    await page.goto(address + at);
    await page.screenshot({ path: path.join(dir, `forms-${name}-${scheme}-${size}.png`), fullPage: true });
    await page.evaluate(() => document.querySelectorAll("details").forEach((details) => (details.open = true)));
    faults.push(...(await faultsOf(page)).map((fault) => `${scheme} ${size} ${at}: ${fault}`));
  }
  await context.close();
  return faults;
}

// Goes through the life of a topic and resets a group, without JavaScript. Meanwhile another page follows the records.
async function change(browser) {
  const page = await (await browser.newContext({ javaScriptEnabled: false })).newPage();
  const click = (role, name) => page.getByRole(role, { name, exact: true }).first().click();
  const fill = (label, value) => page.getByLabel(label).first().fill(value);
  const submit = async (button, message) => {
    await click("button", button);
    await page.locator(".message", { hasText: message }).waitFor();
  };
  await page.goto(`${address}/topics`);
  await click("link", "Create a topic");
  await fill("Name", "fresh");
  await fill("Replication factor", "9");
  await submit("Create topic", "INVALID_REPLICATION_FACTOR");
  assert.equal(await page.getByLabel("Name").inputValue(), "fresh", "a form that has failed must keep its input");
  await fill("Replication factor", "3");
  await submit("Create topic", "Created topic fresh.");

  await page.goto(`${address}/topics/fresh/settings?q=retention.ms`);
  await click("link", "Change");
  await fill("Value", "60000");
  await submit("Save", "Changed");
  await page.locator("summary", { hasText: "Delete this topic" }).click();
  await fill("to confirm", "fresh");
  await submit("Delete this topic", "Deleted topic fresh.");

  const follower = await browser.newPage();
  await follower.goto(`${address}/topics/orders/records?key=ada`);
  await page.goto(`${address}/topics/orders/send`);
  await fill("Key", "ada");
  await page.locator("textarea[name=value]").fill("<b>sent</b>");
  await submit("Send record", "Wrote the record");
  await follower.locator("tr.new", { hasText: "<b>sent</b>" }).waitFor();

  const json = page.locator("td.value", { hasText: "oak plank" }).first();
  const lines = async () => (await json.innerText()).trim().split("\n").length;
  assert.equal(await lines(), 1, "a record must take one line");
  await json.click();
  assert.equal(await lines(), 7, "an expanded record must show its indented value and its header");

  await page.goto(`${address}/groups/py`);
  await click("link", "Reset offsets");
  await click("button", "Preview");
  await submit("Reset these offsets", "Reset the offsets of group py.");
}

async function main() {
  const browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args: ["--no-sandbox", "--disable-gpu"] });
  try {
    const faults = [...(await look(browser, "light", "desk")), ...(await look(browser, "dark", "phone"))];
    faults.forEach((fault) => console.error(fault));
    await change(browser);
    assert.equal(faults.length, 0, "no page may have a fault");
  } finally {
    await browser.close();
  }
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
