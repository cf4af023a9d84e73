// Searches `searchIndex`, which has one entry for each section. A word matches any part of the text, so that readers find
// a part of a name such as `max_log_bytes`, or of a message that they have pasted.
'use strict';

const box = document.querySelector('#search');
const results = document.querySelector('#results');
const root = document.querySelector('#home').href;
const mostResults = 30;

// 0 unless the section has every word. The heading counts most, and then the words in their order.
function score(entry, words) {
  const title = entry.title.toLowerCase();
  const text = `${entry.page} ${entry.text}`.toLowerCase();
  const phrase = words.join(' ');
  let sum = (title.split('::').pop() === phrase ? 20 : 0) + (words.length > 1 && `${title} ${text}`.includes(phrase) ? 20 : 0);
  for (const word of words) {
    const points = (title.includes(word) ? 10 : 0) + Math.min(text.split(word).length - 1, 5);
    if (points === 0) return 0;
    sum += points;
  }
  return /^(api|internals)\//.test(entry.location) ? sum / 2 : sum;
}

function element(name, ...children) {
  const made = document.createElement(name);
  made.append(...children);
  return made;
}

function excerpt(text, words) {
  const sought = [words.join(' '), ...words].find((each) => text.toLowerCase().includes(each)) ?? '';
  const at = text.toLowerCase().indexOf(sought);
  const end = at + sought.length;
  return element('p', at > 80 ? '…' : '', text.slice(Math.max(0, at - 80), at), element('mark', text.slice(at, end)),
    text.slice(end, end + 160), text.length > end + 160 ? '…' : '');
}

function show() {
  const words = box.value.toLowerCase().split(/[\s`]+/).filter(Boolean);
  results.hidden = words.length === 0;
  document.querySelector('article').hidden = !results.hidden;
  if (results.hidden) return;
  const found = searchIndex.map((entry) => ({entry, points: score(entry, words)})).filter(({points}) => points > 0);
  found.sort((a, b) => b.points - a.points);
  results.replaceChildren(element('h1', found.length === 0 ? 'No section has all of these words' : 'Search results'));
  for (const {entry} of found.slice(0, mostResults)) {
    const link = element('a', entry.title === entry.page ? entry.page : `${entry.page} › ${entry.title}`);
    link.href = new URL(entry.location, root);
    results.append(link, excerpt(entry.text, words));
  }
  scrollTo(0, 0);
}

function closeResults() {
  box.value = '';
  show();
}

box.addEventListener('input', show);
// A link may lead to a section of this page, which must be visible by then.
document.addEventListener('click', ({target}) => {
  if (target.closest('a')?.pathname === location.pathname) closeResults();
});
document.addEventListener('keydown', (event) => {
  if (event.key === 'Escape') closeResults();
  if (event.key === 'Enter' && event.target === box && !results.hidden) results.querySelector('a')?.click();
  if (event.key === '/' && event.target !== box) {
    event.preventDefault();
    box.focus();
  }
});
