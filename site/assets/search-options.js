/** MiniSearch's options, which must be the same when the build writes the index and when a browser reads it. */
globalThis.searchOptions = {
  fields: ['title', 'heading', 'text'],
  tokenize: (text) =>
    (text.match(/[\p{L}\p{N}]+/gu) ?? []).filter(
      (word) => !/^(an?|the|i|my|is|do|does|how|what|to|of)$/i.test(word),
    ),
  // Singular and plural are the same term.
  processTerm: (term) =>
    term
      .toLowerCase()
      .replace(/(?<=\w{3})ies$/, 'y')
      .replace(/(?<=\w{2}[^su])s$/, ''),
};
