// @module-tag ci
import { readFileSync } from 'node:fs';
import { SourceMap } from 'node:module';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { releaseTree } from '../e2e/built-command.ts';
import { needs } from '../kit/prerequisites.ts';
import { textOf } from '../structure/source-tree.ts';

const tree = releaseTree();

// In CI, this prerequisite also fails a run whose end-to-end tests have fallen back to the checkout's build.
describe(
  'the release',
  needs({ isMet: tree !== undefined, reason: 'run "sh test/install-tools.sh"' }),
  () => {
    it.each(['apiserver', 'controllers', 'scheduler', 'nodeagent', 'local-supervisor', 'machine-supervisor'])(
      'has a source map that leads from a line of %s to its source',
      (name) => {
        const read = (suffix: string) => readFileSync(join(tree!, 'dist/programs', name + suffix), 'utf8');
        const lineIn = (text: string) =>
          text.split('\n').findIndex((line) => line.includes('function hasReason('));
        expect(new SourceMap(JSON.parse(read('.js.map'))).findEntry(lineIn(read('.js')), 10)).toMatchObject({
          originalSource: '../../api/meta/api-error.ts',
          originalLine: lineIn(textOf('api/meta/api-error.ts')),
        });
      },
    );
  },
);
