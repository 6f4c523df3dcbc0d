import { join } from 'node:path';
import { expect, test } from 'vitest';
import { containerPathOf, readWatchRules } from '../../../../operations/compose/watch/rules.ts';
import { app } from '../conversion.ts';
import { directoryWith, type Files, projectIn } from '../projects.ts';

function ruleOf(text: string, files: Files = {}, ...lines: string[]) {
  const directory = directoryWith({ ...app(`develop: {watch: [${text}]}`, ...lines), ...files });
  const [service] = projectIn(directory).services;
  const rule = readWatchRules(service!, () => {})[0]!;
  const at = (path: string): string => join(directory, path);
  return {
    rule,
    at,
    mounts: service!.mounts,
    matched: (...paths: string[]) => paths.filter((path) => rule.matches(at(path))),
  };
}

test.each([
  ['{path: ., action: copy}', 'expected one of sync'],
  ['{path: ., action: sync}', 'sync needs a target'],
  ['{path: ., action: rebuild}', 'rebuild needs a service with build'],
  ['{path: ., action: sync+exec, target: /a}', 'needs exec.command'],
  ['{path: ., action: sync+exec, target: /a, exec: {command: x, user: root}}', 'user: is not supported'],
  ['{path: ., action: restart, ignore: ["[a"]}', 'is not a valid pattern'],
  ['{path: ., action: restart, ignor: a}', 'did you mean "ignore"'],
])('%s is refused with its line', (text, message) => {
  expect(() => ruleOf(text)).toThrow(new RegExp(`compose.yaml:4:.*${message}`));
});

test("ignore and include start at the rule's path, and .dockerignore at the build context", () => {
  const { rule, at, matched } = ruleOf(
    '{path: src, action: sync, target: /app, ignore: [vendor/], include: ["**/*.js"]}',
    { '.dockerignore': 'src/gen\n!src/gen/kept.js' },
    'build: .',
  );
  const names = [
    'a.js',
    'lib/b.js',
    'a.css',
    'vendor/c.js',
    'gen/d.js',
    'gen/kept.js',
    '.git/e.js',
    '.#a.js',
    '../f.js',
  ];
  expect(matched(...names.map((name) => `src/${name}`))).toEqual([
    'src/a.js',
    'src/lib/b.js',
    'src/gen/kept.js',
  ]);
  const entered = ['.', 'src/lib', 'src/gen', 'src/vendor', 'src/.git', 'other'].filter((path) =>
    rule.leadsToMatches(at(path)),
  );
  expect(entered).toEqual(['.', 'src/lib', 'src/gen']);
});

test('a path that a rule names is watched even if .dockerignore lists it', () => {
  const { matched } = ruleOf(
    '{path: Dockerfile, action: rebuild}',
    { '.dockerignore': 'Dockerfile' },
    'build: .',
  );
  expect(matched('Dockerfile')).toEqual(['Dockerfile']);
});

test('a file is not copied onto itself through a live bind mount', () => {
  const { rule, at, mounts } = ruleOf(
    '{path: ., action: sync, target: /app}',
    {},
    'volumes: [./src:/app/src]',
  );
  expect(['src/a', 'b'].map((path) => containerPathOf(rule, at(path), mounts))).toEqual([
    undefined,
    '/app/b',
  ]);
});
