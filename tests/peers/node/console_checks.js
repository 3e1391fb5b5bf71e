// The checks that every page of the console must pass.
"use strict";
const { AxeBuilder } = require("@axe-core/playwright");

const SIZES = { desk: { width: 1280, height: 900 }, phone: { width: 390, height: 844 } };

// Runs in the page. Returns the numbers that take more than one line, or that are cut off.
function brokenNumbers() {
  const texts = [...document.querySelectorAll("td.number, .tiles dd, .scale span")].flatMap((cell) => [...cell.childNodes]);
  const isBroken = (text) => {
    const range = document.createRange();
    range.selectNodeContents(text);
    const lines = new Set([...range.getClientRects()].map((line) => line.top));
    return lines.size > 1 || text.parentElement.scrollWidth > text.parentElement.clientWidth + 1;
  };
  return texts.filter((text) => text.nodeType === Node.TEXT_NODE && /^\d/.test(text.data) && isBroken(text)).map((text) => text.data);
}

// Returns the faults of the page: it must fit the window, keep each number on one line, and have no violation that axe finds.
async function faultsOf(page) {
  const wide = await page.evaluate(() => document.documentElement.scrollWidth - window.innerWidth);
  const faults = wide > 0 ? [`wider than the window by ${wide} pixels`] : [];
  for (const number of await page.evaluate(brokenNumbers)) faults.push(`the number ${number} is broken`);
  const axe = new AxeBuilder({ page }).setLegacyMode().withTags(["wcag2a", "wcag2aa", "wcag21aa", "wcag22aa"]);
  for (const violation of (await axe.analyze()).violations) faults.push(`${violation.id}: ${violation.help}: ${violation.nodes[0].html}`);
  return faults;
}

module.exports = { SIZES, faultsOf };
