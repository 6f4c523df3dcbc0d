import { describe, expect, it } from 'vitest';
import { parseThresholds } from '../../../nodeagent/eviction/thresholds.ts';
import { allocatable, tasksLimits } from '../../../nodeagent/node/allocatable.ts';

const capacity = { cpu: '4', memory: '8Gi', pods: '110', 'example.com/gpu': '2' };
const reserves = { system: { cpu: '500m', memory: '1Gi' }, agent: { memory: '512Mi' } };
const thresholds = parseThresholds({
  hard: 'memory.available<512Mi',
  soft: '',
  softGrace: '',
  minimumReclaim: '',
});

describe('allocatable resources', () => {
  it('equal capacity minus reserved resources and the hard memory eviction threshold', () => {
    expect(allocatable(capacity, reserves, thresholds)).toEqual({
      cpu: '3500m',
      memory: '6Gi',
      pods: '110',
      'example.com/gpu': '2',
    });
  });

  it('are never negative', () => {
    expect(allocatable({ memory: '1Gi' }, reserves, thresholds)).toEqual({ memory: '0' });
  });

  it('are enforced with the eviction threshold added, so that eviction precedes the OOM killer', () => {
    expect(tasksLimits(capacity, reserves, 1000)).toEqual({
      cpuShares: 3584,
      memoryBytes: 6.5 * 1024 ** 3,
      pids: 1000,
    });
  });
});
