import { describe, expect, it } from 'vitest';
import { imports } from './source-imports.ts';

/**
 * The subfolders and files of a folder, from the top layer down: each may import those on later lines. Entries on the same
 * line do not import each other.
 */
const orders: Record<string, readonly string[]> = {
  'api/server': [
    'main',
    'server flags limit-flags token-flags',
    'handle-request workers',
    'non-resource-routes',
    'aggregation images release-download',
    'route backup control-plane',
    'health',
    'reconcilers discovery computed verbs journal',
    'state-metrics',
    'binding admission',
    'apply',
    'call',
    'writes agents',
    'access',
    'watch',
    'responses',
    'patch protobuf',
    'http',
    'streams transactions metrics user',
    'encryption request-metrics',
    'objects',
    'schema',
  ],
  'api/kinds': [
    'data-guards health registry',
    'resources-by-trait',
    'resources',
    'applications backups disruptions maintenance mesos networking reservations workflows workloads',
    'certificates gateways jobs quotas',
    'autoscaling services snapshots stored-only',
    'fleet pods scheduling storage',
    'images',
    'protobuf',
    'admission probes tasks',
    'access alerts bucket control-plane custom history nodes',
    'resource-rules',
    'kubernetes-shapes value-rules',
    'define-kind field-rules shapes',
    'names',
    'infrastructure-names',
    'causes formats selector-rules traits',
  ],
};

describe.each(Object.entries(orders))('the subfolders of %s', (folder, order) => {
  const rankOf = new Map(
    order.flatMap((line, rank) => line.split(' ').map((entry) => [entry, rank] as const)),
  );
  const entryOf = (file: string) =>
    file
      .slice(folder.length + 1)
      .split('/')[0]!
      .replace(/\.ts$/, '');
  const within = imports.filter(({ from, to }) => [from, to].every((file) => file.startsWith(`${folder}/`)));

  it('are all listed in the order', () => {
    const entries = new Set(within.flatMap(({ from, to }) => [entryOf(from), entryOf(to)]));
    expect([...entries].filter((entry) => !rankOf.has(entry))).toEqual([]);
    expect([...rankOf.keys()].filter((entry) => !entries.has(entry))).toEqual([]);
  });

  it('import only from lower layers', () => {
    const wrong = within.filter(({ from, to }) => {
      const [entry, other] = [entryOf(from), entryOf(to)];
      return entry !== other && rankOf.get(entry)! >= rankOf.get(other)!;
    });
    expect(wrong.map(({ from, to }) => `${from} imports ${to}`)).toEqual([]);
  });
});
