import { describe, expect, it } from 'vitest';
import { planRanges, rangesData, rangesInData, rangesOf } from '../../../cluster/install/cluster-ranges.ts';
import type { RangeFlags } from '../../../cluster/install/machine-flags.ts';
import type { MachineRecord } from '../../../cluster/install/machine-home.ts';

const place = { address: '10.0.0.10' };
const dualStack = { ...place, secondAddress: '2001:db8::10' };
const chosen = { tasks: '172.20.0.0/16', services: '172.21.0.0/20' };
const known: MachineRecord = { cluster: 'gantry', name: 'n1', ...place, ranges: chosen };

describe('the ranges of a cluster', () => {
  it('are the defaults unless a flag sets them', () => {
    expect(planRanges(undefined, {}, place)).toBeUndefined();
    expect(rangesOf(place)).toEqual({ tasks: '10.64.0.0/12', services: '10.96.0.0/16' });
    expect(planRanges(undefined, { serviceCidr: '172.21.0.0/20' }, dualStack)).toEqual({
      tasks: '10.64.0.0/12,fd67:616e:7472::/49',
      services: '172.21.0.0/20,fd67:616e:7472:ffff::/112',
    });
  });

  it('are kept if the flags are omitted or repeated', () => {
    expect(planRanges(known, {}, place)).toEqual(chosen);
    expect(planRanges(known, { serviceCidr: chosen.services }, place)).toEqual(chosen);
  });

  it('cannot change, but can gain a second IP family', () => {
    const { ranges: _ranges, ...withDefaults } = known;
    expect(() => planRanges(withDefaults, { clusterCidr: chosen.tasks }, place)).toThrow(
      '--cluster-cidr 172.20.0.0/16: the cluster uses 10.64.0.0/12, and its ranges cannot change',
    );
    expect(planRanges(known, { serviceCidr: 'FD96::/112' }, dualStack)).toEqual({
      tasks: '172.20.0.0/16,fd67:616e:7472::/49',
      services: '172.21.0.0/20,fd96::/112',
    });
  });

  it.each<[RangeFlags, string]>([
    [{ serviceCidr: '' }, '--service-cidr "" is not a valid CIDR'],
    [{ serviceCidr: '10.1.2.3/16' }, '--service-cidr "10.1.2.3/16" is not a valid CIDR'],
    [{ clusterCidr: '10.1.0.0/16,10.2.0.0/16' }, 'has two CIDRs of the same IP family'],
    [{ clusterCidr: '10.1.0.0/25' }, '--cluster-cidr 10.1.0.0/25 must have a prefix length from 8 to 24'],
    [{ serviceCidr: '127.1.0.0/16' }, 'overlaps the reserved range 127.0.0.0/8'],
    [{ serviceCidr: 'fd96::/112' }, 'needs an IPv6 address of this machine in --address'],
    [{ serviceCidr: '10.70.0.0/16' }, 'the task range 10.64.0.0/12 overlaps the Service range 10.70.0.0/16'],
  ])('refuse %j', (flags, message) => {
    expect(() => planRanges(undefined, flags, place)).toThrow(message);
  });

  it('reach a joining machine through cluster-info', () => {
    expect(rangesInData({ cluster: 'gantry', ...rangesData(chosen) })).toEqual(chosen);
  });

  it('are the defaults if cluster-info has only a name, and unknown if it has none', () => {
    const ranges = rangesInData({ cluster: 'gantry' }) ?? expect.unreachable();
    expect(rangesOf({ ...dualStack, ranges })).toEqual(rangesOf(dualStack));
    expect(rangesInData({ kubeconfig: '{}' })).toBeUndefined();
  });
});
