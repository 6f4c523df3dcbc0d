/** The import graph of the source tree. Paths are relative to the repository. */
import { dirname, relative, resolve } from 'node:path';
import { root, sourceFiles, textOf } from './source-tree.ts';

export interface Import {
  from: string;
  to: string;
  /**
   * When the import is loaded: `never` for type-only imports, `start` for static imports, and `call` for
   * `await import()`.
   */
  loaded: 'never' | 'start' | 'call';
}

export const imports: readonly Import[] = sourceFiles.flatMap(importsOf);

function importsOf(file: string): Import[] {
  const text = textOf(file);
  const found: Import[] = [];
  for (const match of text.matchAll(
    /^(?:import|export)(\s+type)?\s[^;]*?from\s+'(\.[^']+)'|import\('(\.[^']+)'\)/gms,
  )) {
    const [whole, typeKeyword, from, dynamic] = match;
    const target = from ?? dynamic;
    if (!target) continue;
    const isType = typeKeyword !== undefined || isImportType(text, match.index, whole);
    const loaded = isType ? 'never' : dynamic === undefined ? 'start' : 'call';
    found.push({ from: file, to: relative(root, resolve(root, dirname(file), target)), loaded });
  }
  return found;
}

/** `import('./x.ts').Y` in a type position is erased like `import type`. */
function isImportType(text: string, at: number, whole: string): boolean {
  return (
    whole.startsWith('import(') &&
    /^\s*\.[A-Z]/.test(text.slice(at + whole.length)) &&
    !/await\s*$/.test(text.slice(Math.max(0, at - 10), at))
  );
}

/** Returns every file that a program loads through static imports. */
export function loadedAtStart(program: string): string[] {
  const files = new Set([program]);
  // Iterating over a Set also visits the entries added during the iteration.
  for (const file of files)
    for (const { from, to, loaded } of imports) if (from === file && loaded === 'start') files.add(to);
  return [...files];
}

/** Returns cycles in a graph of names: at least one for each group of names that has any. */
export function findCycles(edges: Iterable<{ from: string; to: string }>): string[] {
  const next = new Map<string, Set<string>>();
  for (const { from, to } of edges) next.set(from, (next.get(from) ?? new Set()).add(to));
  const done = new Set<string>();
  const circles: string[] = [];
  const visit = (name: string, path: string[]): void => {
    if (path.includes(name)) {
      circles.push([...path.slice(path.indexOf(name)), name].join(' -> '));
      return;
    }
    if (done.has(name)) return;
    for (const other of next.get(name) ?? []) visit(other, [...path, name]);
    done.add(name);
  };
  for (const name of next.keys()) visit(name, []);
  return circles;
}
