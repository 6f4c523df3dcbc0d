import { readFileSync, renameSync, rmSync } from 'node:fs';
import { join, relative } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { systemClock } from '../../../../lib/clock.ts';
import { tryOrUndefined } from '../../../../lib/errors.ts';
import { type FileChange, TreeWatcher } from '../../../../operations/compose/watch/tree-watcher.ts';
import { eventuallyPasses } from '../../../kit/eventually.ts';
import { directoryWith, type Files, writeFiles } from '../projects.ts';

/** Keeps a copy of the files that only the reported changes update. */
function mirrored(files: Files, watched = 'src') {
  const directory = directoryWith({ other: '', ...files });
  const copy = new Map<string, string | undefined>();
  const onChanges = (changes: FileChange[]): void => {
    for (const { path, type, isRemoved } of changes.filter((change) =>
      change.path.startsWith(join(directory, watched)),
    ))
      if (isRemoved) copy.delete(relative(directory, path));
      else if (type === 'file')
        copy.set(
          relative(directory, path),
          tryOrUndefined(() => readFileSync(path, 'utf8')),
        );
  };
  const watcher = new TreeWatcher({
    paths: [join(directory, watched)],
    enters: (path) => !path.endsWith('node_modules'),
    onChanges,
    onProblem: (message) => expect.fail(message),
    clock: systemClock,
  });
  onTestFinished(() => watcher.close());
  onChanges(watcher.initial);
  return {
    write: (changed: Files) => writeFiles(directory, changed),
    move: (from: string, to: string) => renameSync(join(directory, from), join(directory, to)),
    remove: (path: string) => rmSync(join(directory, path), { recursive: true }),
    becomes: (wanted: Files) => eventuallyPasses(() => expect(Object.fromEntries(copy)).toEqual(wanted)),
  };
}

test('a file that is saved by renaming another stays watched', async () => {
  const { write, move, becomes } = mirrored({ 'app.js': '0' }, 'app.js');
  for (const version of ['1', '2']) {
    write({ draft: version });
    move('draft', 'app.js');
    await becomes({ 'app.js': version });
  }
});

test('a directory that is deleted and created again at once stays watched', async () => {
  const { write, remove, becomes } = mirrored({ 'src/lib/a': '1', 'src/lib/old': '1' });
  remove('src');
  write({ 'src/lib/a': '2' });
  await becomes({ 'src/lib/a': '2' });
  write({ 'src/lib/a': '3', 'src/lib/b': '3' });
  await becomes({ 'src/lib/a': '3', 'src/lib/b': '3' });
});

test('a path that appears later, a moved directory and a change of type are followed', async () => {
  const { write, move, remove, becomes } = mirrored({}, 'web/src');
  write({ 'web/src/lib/a': '1', 'web/src/node_modules/x': '' });
  await becomes({ 'web/src/lib/a': '1' });
  move('web/src/lib', 'web/src/moved');
  write({ 'web/src/lib': 'file' });
  await becomes({ 'web/src/moved/a': '1', 'web/src/lib': 'file' });
  remove('web/src/lib');
  write({ 'web/src/moved/a': '2', 'web/src/lib/b': '2' });
  await becomes({ 'web/src/moved/a': '2', 'web/src/lib/b': '2' });
});

test('a burst ends with the last version of every file', async () => {
  const { write, becomes } = mirrored({ 'src/a': '' });
  const files = (text: string) =>
    Object.fromEntries(Array.from({ length: 200 }, (_, at) => [`src/${at % 7}/${at}`, text]));
  for (const version of ['1', '2', '3']) write(files(version));
  await becomes({ 'src/a': '', ...files('3') });
});
