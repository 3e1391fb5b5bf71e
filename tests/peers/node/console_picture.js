// Takes the picture in the README from the console of `sapwood dev --demo`. Arguments: http://HOST:PORT/ FILE
//
// The picture has the top of two pages, one above the other: the records of the logs, and the lag of the indexer.
"use strict";
const { chromium } = require("playwright-core");
const assert = require("node:assert");

const [address, file] = process.argv.slice(2);
const WIDTH = 1280;
const PARTS = [
  { path: "topics/demo-logs/records", height: 660, shows: /storefront/ },
  { path: "groups/demo-indexer", height: 410, shows: /lag/i },
];

// Returns an HTML image of the top of a page.
async function capture(page, { path, height, shows }) {
  await page.setViewportSize({ width: WIDTH, height });
  await page.goto(address + path);
  // Searches and charts may fill in after the page has loaded.
  await page.waitForTimeout(3000);
  assert.match(await page.innerText("main"), shows);
  return `<img src="data:image/png;base64,${(await page.screenshot()).toString("base64")}">`;
}

async function main() {
  const browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args: ["--no-sandbox", "--disable-gpu"] });
  try {
    const page = await browser.newPage({ colorScheme: "light" });
    const images = [];
    for (const part of PARTS) images.push(await capture(page, part));
    // The console's content security policy would block the images.
    await page.goto("about:blank");
    await page.setContent(`<body style="margin: 0; display: grid; gap: 3px; background: #8a8378">${images.join("")}</body>`);
    await page.screenshot({ path: file, fullPage: true });
  } finally {
    await browser.close();
  }
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
