// Reads pages of the console on request. Argument: DIR
//
// Each input line is `NAME SCHEME SIZE URL`. The script opens the page, saves a screenshot in DIR, and prints one line of JSON: the visible
// text of the page, and its faults.
"use strict";
const { chromium } = require("playwright-core");
const path = require("node:path");
const readline = require("node:readline");
const { SIZES, faultsOf } = require("./console_checks.js");

async function main() {
  const browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args: ["--no-sandbox", "--disable-gpu"] });
  try {
    const page = await (await browser.newContext()).newPage();
    for await (const line of readline.createInterface({ input: process.stdin })) {
      const [name, colorScheme, size, url] = line.split(" ");
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize(SIZES[size]);
      await page.goto(url);
      await page.screenshot({ path: path.join(process.argv[2], `${name}-${colorScheme}-${size}.png`), fullPage: true });
      console.log(JSON.stringify([await page.innerText("main"), await faultsOf(page)]));
    }
  } finally {
    await browser.close();
  }
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
