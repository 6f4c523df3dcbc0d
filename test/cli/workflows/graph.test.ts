/** Tests the graph that `--watch` draws on a terminal. */
import { expect, test } from 'vitest';
import type { Workflow } from '../../../api/kinds/resources.ts';
import { graphLines, redrawText } from '../../../cli/workflows/graph.ts';

const screen = { columns: 60, rows: 24, colours: false, nowMs: 0, target: 'workflow/train' };

function workflow(steps: { name: string; after?: string[]; phase?: string; message?: string }[]): Workflow {
  const status = { phase: 'Running', steps: steps.filter(({ phase }) => phase !== undefined) };
  return { metadata: { name: 'train' }, spec: { steps }, status } as Workflow;
}

test('lines lead from each step to the steps that depend on it', () => {
  const diamond = workflow([
    { name: 'split', phase: 'Complete' },
    { name: 'a', after: ['split'], phase: 'Running' },
    { name: 'b', after: ['split'], phase: 'Failed' },
    { name: 'pick', after: ['a', 'b'] },
  ]);
  expect(graphLines(diamond, screen)).toEqual([
    'workflow train is Running: 1 failed, 1 running, 1 waiting,…',
    '✓    split   Complete',
    '├─●  a       Running',
    '✗ │  b       Failed',
    '○─┘  pick    Waiting       waits for a',
  ]);
});

test('a large workflow fits the screen, keeps its failed step, and has no control characters', () => {
  const steps = Array.from({ length: 5000 }, (_, at) => ({ name: `s${at}`, phase: 'Complete' }));
  const message = `\u001b[2J\n${'幅'.repeat(100)}`;
  const lines = graphLines(workflow([...steps, { name: 'last', phase: 'Failed', message }]), screen);
  expect(lines).toHaveLength(22);
  expect(lines.slice(-2)).toEqual([
    expect.stringMatching(/^✗ last +Failed +\\u001b\[2J 幅{1,15}…$/),
    'and 4981 more steps',
  ]);
});

test('a running fan-out shows its progress', () => {
  const progress = new Map([['train-fit', { total: 9, succeeded: 4, running: 2 }]]);
  const row = (phase: string) => graphLines(workflow([{ name: 'fit', phase }]), { ...screen, progress })[1];
  expect(row('Running')).toContain('4/9 items complete, 2 running');
  expect(row('Complete')).not.toContain('items');
});

test('a redraw also replaces the rows into which a narrowed terminal has wrapped the graph', () => {
  const drawn = ['x'.repeat(50), `\u001b[32m${'x'.repeat(20)}\u001b[0m`, '幅'.repeat(11)];
  expect(redrawText(drawn, ['new'], 60)).toContain('\u001b[3Anew');
  expect(redrawText(drawn, ['new'], 20)).toContain('\u001b[6A\u001b[Jnew');
});
