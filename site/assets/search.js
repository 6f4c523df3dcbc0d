/** Runs the search page. The query is kept in the URL, so that the back button returns to the results. */
const { entries } = searchData;
const index = MiniSearch.loadJS(searchData.index, searchOptions);
const input = document.querySelector('input[name=q]');
const maxResults = 40;

const termsOf = (text) => searchOptions.tokenize(text).map(searchOptions.processTerm).join(' ');

/** Prefers sections that have all of the words, and allows for a typing error only if none has. */
function search(query) {
  const [phrase, terms] = [query.toLowerCase(), termsOf(query)];
  const hasPhrase = (text) => text.toLowerCase().includes(phrase);
  // A flag or a label consists of common words, so only its exact spelling identifies it.
  const isName = /^\S*[-./_]\S+$/.test(query);
  const phraseBoost = isName ? 50 : 2;
  const options = {
    combineWith: 'AND',
    prefix: (term) => term.length > 2,
    boost: { heading: 4, title: 2 },
    boostDocument: (id) => {
      const { weight, heading, text } = entries[id];
      if (!isName && termsOf(heading) === terms) return weight * 8;
      return weight * (hasPhrase(heading) ? 1.5 * phraseBoost : hasPhrase(text) ? phraseBoost : 1);
    },
  };
  for (const looser of [{}, { fuzzy: 0.25 }, { combineWith: 'OR' }]) {
    const results = index.search(query, { ...options, ...looser });
    if (results.length > 0) return results;
  }
  return [];
}

function element(tag, properties, ...children) {
  const created = Object.assign(document.createElement(tag), properties);
  created.append(...children);
  return created;
}

/** Returns the text around the query or the first matching term, with the terms marked. */
function excerpt(text, { query, terms }) {
  // Terms have only letters and digits, so they need no escaping.
  const pattern = new RegExp(`\\b((?:${terms.join('|')})\\w*)`, 'i');
  const exact = text.toLowerCase().indexOf(query.toLowerCase());
  const match = exact >= 0 ? exact : text.search(pattern);
  const start = match > 80 ? text.lastIndexOf(' ', match - 60) + 1 : 0;
  const end = text.indexOf(' ', start + 200);
  const shown = `${start > 0 ? '… ' : ''}${end < 0 ? text.slice(start) : `${text.slice(start, end)}\u00a0…`}`;
  return shown.split(pattern).map((part, at) => (at % 2 === 1 ? element('mark', {}, part) : part));
}

function showResults() {
  const query = input.value.trim();
  const results = search(query);
  const items = results.slice(0, maxResults).map(({ id, terms }) => {
    const { url, area, title, heading, text } = entries[id];
    const place = [area, heading !== title && title].filter(Boolean).join(' › ');
    return element(
      'li',
      {},
      element('a', { href: url }, heading),
      element('small', {}, place),
      element('p', {}, ...excerpt(text, { query, terms })),
    );
  });
  document.querySelector('.results').replaceChildren(...items);
  document.querySelector('[role=status]').textContent = summary(query, results.length);
}

function summary(query, count) {
  if (query === '') return 'Type a term, a field, a flag or an error message.';
  if (count > maxResults) return `The best ${maxResults} of ${count} results for “${query}”`;
  return `${count || 'No'} ${count === 1 ? 'result' : 'results'} for “${query}”`;
}

input.value ||= new URLSearchParams(location.search).get('q') ?? '';
input.addEventListener('input', () => {
  history.replaceState(null, '', `?${new URLSearchParams({ q: input.value })}`);
  showResults();
});
input.form.addEventListener('submit', (event) => event.preventDefault());
input.focus();
showResults();
