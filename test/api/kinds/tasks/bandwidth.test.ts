import { describe, expect, it } from 'vitest';
import {
  bandwidthCauses,
  bandwidthWarnings,
  diskBandwidth,
  diskRate,
  networkBandwidth,
  networkRates,
  rateWarnings,
} from '../../../../api/kinds/tasks/bandwidth.ts';
import type { Container, InitContainer } from '../../../../api/kinds/tasks/task-container.ts';
import { formatAmount, resourceList } from '../../../../api/meta/quantity.ts';

function container(limits: Record<string, string>, name = 'main'): Container {
  return { name, image: 'busybox', resources: { limits } };
}

describe('the bandwidth limit of a task', () => {
  it("is the sum of its containers' limits, in each direction", () => {
    const containers = [container({ [networkBandwidth]: '100M' }), container({ [networkBandwidth]: '20M' })];
    expect(networkRates({ metadata: {}, spec: { containers } })).toEqual({
      ingress: 120_000_000,
      egress: 120_000_000,
    });
  });

  it('is the limit of an init container if that is higher', () => {
    const initContainers: InitContainer[] = [container({ [networkBandwidth]: '1G' }, 'fetch')];
    const spec = { containers: [container({ [networkBandwidth]: '100M' })], initContainers };
    expect(networkRates({ metadata: {}, spec }).egress).toBe(1_000_000_000);
  });

  it('follows the Kubernetes annotations for each direction, but never exceeds the resource limit', () => {
    const annotations = {
      'kubernetes.io/ingress-bandwidth': '10M',
      'kubernetes.io/egress-bandwidth': '900M',
    };
    const free = { containers: [container({ cpu: '1' })] };
    expect(networkRates({ metadata: { annotations }, spec: free })).toEqual({
      ingress: 10_000_000,
      egress: 900_000_000,
    });
    const bound = { containers: [container({ [networkBandwidth]: '100M' })] };
    expect(networkRates({ metadata: { annotations }, spec: bound })).toEqual({
      ingress: 10_000_000,
      egress: 100_000_000,
    });
  });

  it('is unlimited if the task specifies none', () => {
    expect(networkRates({ metadata: {}, spec: { containers: [container({})] } })).toEqual({});
    expect(diskRate(container({}))).toBeUndefined();
  });

  it('is in bytes and per container for disks', () => {
    expect(diskRate(container({ [diskBandwidth]: '50M' }))).toBe(50_000_000);
  });

  it('is formatted with decimal suffixes', () => {
    expect(formatAmount(networkBandwidth, 2_500_000_000)).toBe('2500M');
    expect(resourceList({ [diskBandwidth]: 50_000_000 })).toEqual({ [diskBandwidth]: '50M' });
  });

  it('must be between 1k and 1P, because a value such as 100 suggests a missing unit', () => {
    const spec = { containers: [container({ [networkBandwidth]: '100', [diskBandwidth]: '2P' })] };
    expect(bandwidthCauses(spec, 'spec')).toEqual([
      {
        field: 'spec.containers[0].resources.limits[gantry.dev/network-bandwidth]',
        message: 'must be between 1k and 1P (bits per second for network, bytes per second for disk)',
      },
      {
        field: 'spec.containers[0].resources.limits[gantry.dev/disk-bandwidth]',
        message: 'must be between 1k and 1P (bits per second for network, bytes per second for disk)',
      },
    ]);
  });

  it('causes a warning if it is not enforced on the host network, or if its annotation is not a quantity', () => {
    const spec = { containers: [container({ [networkBandwidth]: '100M' })] };
    expect(bandwidthWarnings(spec, 'spec')).toEqual([expect.stringContaining('not enforced')]);
    expect(bandwidthWarnings({ ...spec, hostNetwork: false }, 'spec')).toEqual([]);
    const annotations = { 'kubernetes.io/egress-bandwidth': 'fast' };
    expect(rateWarnings(annotations, 'metadata', { hostNetwork: false })).toEqual([
      'metadata.annotations[kubernetes.io/egress-bandwidth]: must be a quantity, such as 10M',
    ]);
    expect(
      rateWarnings({ 'kubernetes.io/egress-bandwidth': '10M' }, 'metadata', { hostNetwork: true }),
    ).toEqual([expect.stringContaining('has no effect')]);
  });
});
