// The body of a function for the browser. Returns what is wrong with the page's looks, as sentences.
const wrong = [];
const channels = colour => colour.match(/[\d.]+/g).map(Number);

// WCAG 2, "relative luminance" and "contrast ratio".
function luminance(colour) {
  const linear = c => (c <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4);
  const [r, g, b] = channels(colour).map(c => linear(c / 255));
  return 0.2126 * r + 0.7152 * g + 0.0722 * b;
}

function background(element) {
  const colour = getComputedStyle(element).backgroundColor;
  return channels(colour)[3] === 0 ? background(element.parentElement) : colour;
}

for (const element of document.body.querySelectorAll('*')) {
  const hasText = [...element.childNodes].some(node => node.nodeType === Node.TEXT_NODE && node.data.trim());
  if (!hasText || !element.checkVisibility()) continue;
  const both = [getComputedStyle(element).color, background(element)].map(c => luminance(c) + 0.05);
  const contrast = Math.max(...both) / Math.min(...both);
  if (contrast < 4.5) wrong.push(`"${element.textContent}" has a contrast of ${contrast.toFixed(1)}`);
}

const page = document.documentElement;
if (page.scrollWidth > page.clientWidth) wrong.push('the page is wider than the window');
return wrong;
