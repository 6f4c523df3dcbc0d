import { expect, test } from 'vitest';
import { maxPreviewsLabel } from '../../../../api/kinds/applications/application-names.ts';
import { previewNamespace } from '../../../../api/kinds/applications/preview-names.ts';
import type { Application, Namespace } from '../../../../api/kinds/resources.ts';
import { planPreviews } from '../../../../controllers/applications/previews/plan.ts';
import { nextTurn } from '../../../../lib/in-turns.ts';

const previews = Array.from({ length: 100 }, (_, index) => ({ branch: `b${index}`, namespace: 'x' }));
const namespaceOf = (name: string, labels = {}) => ({ metadata: { name, labels } }) as Namespace;
const parentWith = (limit: number) => namespaceOf('team', { [maxPreviewsLabel]: String(limit) });

function applicationOf(name: string, onRead = () => {}): Application {
  return {
    metadata: { name, uid: name },
    spec: { previews: { branches: ['*'] } },
    get status() {
      onRead();
      return { previews };
    },
  } as Application;
}

test.each([0, 3])(
  'with a limit of %i, long lists of previews are read once, a few at a time',
  async (limit) => {
    let reads = 0;
    const applications = Array.from({ length: 500 }, (_, index) =>
      applicationOf(`a${index}`, () => void reads++),
    );
    const planning = planPreviews(parentWith(limit), applications, []);
    for (let before = 0; before < applications.length; await nextTurn()) {
      expect(reads - before).toBeLessThanOrEqual(20);
      before = reads;
    }
    const { wanted, refused } = await planning;
    expect([reads, wanted.length, [...refused.values()].flat().length]).toEqual([500, limit, 50_000 - limit]);
  },
);

test.each([
  [0, ['b7']],
  [3, ['b0', 'b7']],
])(
  'with a limit of %i, an existing preview stays, and an unwanted one still counts',
  async (limit, branches) => {
    const [first, second] = [applicationOf('first'), applicationOf('second')];
    const existing = [namespaceOf(previewNamespace(second, 'b7')), namespaceOf('stale')];
    const { wanted, unwanted } = await planPreviews(parentWith(limit), [first, second], existing);
    expect(wanted.map(({ branch }) => branch)).toEqual(branches);
    expect(unwanted).toEqual([existing[1]]);
  },
);
