import { describe, expect, test } from 'vitest';
import { type NodePool, nodePoolKind } from '../../../../api/kinds/autoscaling/node-pool.ts';
import { templateNode } from '../../../../api/kinds/autoscaling/pool-template.ts';
import { nodeKind } from '../../../../api/kinds/nodes/node.ts';
import type { AnyObject } from '../../../../api/meta/object-meta.ts';
import { compileSchema } from '../../../../api/server/schema/schema.ts';

const schema = compileSchema(nodePoolKind.schema);
const call = { command: ['machines', 'fetch'] };
const template = { cpu: 16, memory: '64Gi' };

function pool(spec: object = {}): NodePool {
  const draft = {
    apiVersion: 'gantry.dev/v1',
    kind: 'NodePool',
    metadata: { name: 'big' },
    spec: { max: 3, template, provision: call, release: call, ...spec },
  };
  schema.applyDefaults(draft as unknown as AnyObject);
  nodePoolKind.strategy.applyDefaults?.(draft as unknown as NodePool);
  return draft as unknown as NodePool;
}

const causes = (spec: object): string[] => {
  const next = pool(spec);
  const wrong = schema.validate(next as unknown as AnyObject);
  return (wrong.length > 0 ? wrong : nodePoolKind.strategy.validate!(next)).map(
    ({ field, message }) => `${field}: ${message}`,
  );
};

describe('a node pool', () => {
  test('requires only max, a template, and the provision and release calls', () => {
    expect(causes({})).toEqual([]);
    expect(pool().spec).toMatchObject({ min: 0, warm: 0, cost: 1, idleAfter: '10m', arrivesWithin: '5m' });
    expect(pool().metadata.finalizers).toEqual(['gantry.dev/machines']);
  });

  test('accepts only a valid label key in balancedBy', () => {
    expect(causes({ balancedBy: 'topology.kubernetes.io/zone' })).toEqual([]);
    expect(causes({ balancedBy: 'no label' })).toEqual([expect.stringMatching(/^spec.balancedBy: /)]);
  });

  test.each<[object, string]>([
    [{ min: 4 }, 'spec.min: must be less than or equal to spec.max (3)'],
    [{ warm: 4 }, 'spec.warm: must be less than or equal to spec.max (3)'],
    [{ template: { ...template, cpu: 0 } }, 'spec.template.cpu: must be greater than 0'],
    [
      { template: { ...template, resources: { cpu: 1 } } },
      'spec.template.resources.cpu: must not be set here; use spec.template.cpu instead',
    ],
    [
      { template: { ...template, labels: { 'gantry.dev/node-pool': 'x' } } },
      'spec.template.labels.gantry.dev/node-pool: this label is reserved: the node pool sets it automatically',
    ],
    [{ provision: {} }, 'spec.provision: Required value: must specify exactly one of command and webhook'],
    [
      { release: { ...call, webhook: { url: 'https://a' } } },
      'spec.release: Required value: must specify exactly one of command and webhook',
    ],
    [
      { provision: { command: ['/bin/sh', '-c', 'id'] } },
      "spec.provision.command[0]: must be a file name without a path: the name of a program in the controllers' --machine-providers directory",
    ],
    [
      { provision: { webhook: { url: 'http://machines.example.com' } } },
      'spec.provision.webhook.url: must begin with https:// (http:// is allowed only for loopback addresses)',
    ],
    [
      { idleAfter: 'soon' },
      'spec.idleAfter: "soon" is not a duration; expected a value such as 30s, 5m or 1h30m, or Auto',
    ],
    [{ lostAfter: '1s' }, 'spec.lostAfter: must be at least 60s'],
  ])('with %j is rejected', (spec, cause) => {
    expect(causes(spec)).toEqual([cause]);
  });

  test.each(['..', '.hidden', 'a/b', '', 'a b', '-x'])('rejects the provider program name %j', (program) => {
    expect(causes({ provision: { command: [program] } })).toHaveLength(1);
  });

  test('builds a valid Node from its template', () => {
    const node = templateNode(pool({ template: { ...template, labels: { disk: 'ssd' } } }), 'big-1');
    expect(node.metadata.labels).toMatchObject({ disk: 'ssd', 'gantry.dev/node-pool': 'big' });
    expect(node.status.allocatable).toEqual({ cpu: '16', memory: '64Gi', pods: '110' });
    expect(compileSchema(nodeKind.schema).validate(node as unknown as AnyObject)).toEqual([]);
  });
});
