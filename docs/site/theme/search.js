// The page of search results. lunr ranks the entries of `searchIndex`: one for each section of the manual, and one for
// each name of the API. The query is part of the page's address, so that Back returns to its results.
'use strict';

const box = document.querySelector('#search');
const results = document.querySelector('#results');
const mostResults = 30;

const stems = new Map();
function stem(word) {
  if (!stems.has(word)) stems.set(word, word.includes('_') ? word : `${lunr.stemmer(new lunr.Token(word))}`);
  return stems.get(word);
}
const wordsOf = (text) => text.toLowerCase().match(/[\p{L}\d]+(?:_[\p{L}\d]+)*/gu) ?? [];
// A name such as `exactly_once` is also found by its parts.
const termsOf = (text) => wordsOf(text).flatMap((word) => (word.includes('_') ? [word, ...word.split('_')] : word)).map(stem);

const isApi = ({location}) => location.startsWith('api/');
const isTop = ({title, page}) => title === page;
// The file's name often has the noun that readers look for, where the title has a verb.
const termsOfPage = ({page, location}) => [...new Set(termsOf(`${page} ${location.match(/([^/]*)\.html/)[1]}`))];
// The ways to write keel::Replica::submit with a scope: in full, and as Replica::submit.
const scopedNames = (name) => name.toLowerCase().split('::').map((_, i, parts) => parts.slice(i).join('::')).slice(0, -1);

// Most readers look for a guide, and for its beginning.
function weightOf(entry) {
  if (entry.title.startsWith('keel17::')) return 0.2;  // it repeats the names of keel::
  if (isApi(entry) || entry.location.startsWith('internals/')) return 0.4;
  return isTop(entry) ? 2 : 1;
}

const index = lunr((builder) => {
  builder.pipeline.reset();  // `termsOf` does its work, and keeps words like "not", which pasted messages have
  builder.searchPipeline.reset();
  builder.field('name', {boost: 100, extractor: (entry) => (isApi(entry) ? scopedNames(entry.title) : [])});
  builder.field('title', {boost: 5, extractor: (entry) => (isTop(entry) ? termsOfPage(entry) : termsOf(entry.title))});
  builder.field('page', {boost: 2, extractor: (entry) => (isApi(entry) ? [] : termsOfPage(entry))});
  builder.field('text', {extractor: (entry) => termsOf(entry.text)});
  searchIndex.forEach((entry, id) => builder.add({...entry, id}, {boost: weightOf(entry)}));
});

// An entry must have every word, or a longer word that begins with it.
function find(text) {
  const words = wordsOf(text);
  if (words.length === 0) return [];
  const {presence, wildcard} = lunr.Query;
  const fields = ['title', 'page', 'text'];
  const found = index.query((query) => {
    for (const word of words) {
      query.term(stem(word), {fields, presence: presence.REQUIRED, boost: 0.01, wildcard: word.length < 3 ? wildcard.NONE : wildcard.TRAILING});
      query.term(stem(word), {fields});
    }
    query.term(words.join('::'), {fields: ['name'], boost: text.includes('::') ? 1 : 0.01});
  });
  return found.slice(0, mostResults).map(({ref}) => searchIndex[ref]);
}

function element(name, ...children) {
  const made = document.createElement(name);
  made.append(...children);
  return made;
}

function excerpt(text, words) {
  const sought = [words.join(' '), ...words, ...words.map(stem)].find((each) => text.toLowerCase().includes(each)) ?? '';
  const at = text.toLowerCase().indexOf(sought);
  const end = at + sought.length;
  return element('p', at > 80 ? '…' : '', text.slice(Math.max(0, at - 80), at), element('mark', text.slice(at, end)),
    text.slice(end, end + 160), text.length > end + 160 ? '…' : '');
}

function show() {
  const [found, words] = [find(box.value), wordsOf(box.value)];
  results.replaceChildren(...(found.length === 0 && box.value.trim() ? [element('p', 'No section has all of these words.')] : []));
  for (const entry of found) {
    const link = element('a', isTop(entry) ? entry.page : `${entry.page} › ${entry.title}`);
    link.href = entry.location;
    results.append(link, excerpt(entry.text, words));
  }
  results.ariaBusy = 'false';
}

box.addEventListener('input', () => {
  history.replaceState(null, '', `?${new URLSearchParams({q: box.value})}`);
  show();
});
box.form.addEventListener('submit', (event) => event.preventDefault());  // the results are there already
box.value = new URLSearchParams(location.search).get('q') ?? '';
box.focus({preventScroll: true});
show();
