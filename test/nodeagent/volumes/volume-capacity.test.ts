import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import type { PersistentVolume } from '../../../api/kinds/resources.ts';
import { localProvisioner, provisionedByAnnotation } from '../../../api/kinds/storage/volume-names.ts';
import type { TaskRecord } from '../../../nodeagent/task/task-record.ts';
import { enforceCapacity } from '../../../nodeagent/volumes/volume-capacity.ts';
import { record, task } from '../../kit/nodeagent-objects.ts';

const directory = mkdtempSync(join(tmpdir(), 'gantry-capacity-'));
afterEach(() => rmSync(directory, { recursive: true, force: true }));

function running(uid: string, readOnly = false): TaskRecord {
  const volumes = [{ name: 'd', persistentVolumeClaim: { claimName: 'data', readOnly } }];
  const mounting = task({ spec: { volumes, claimPaths: { data: join(directory, 'pv') } } });
  const life = { state: 'running', cid: uid, pid: 1, startedAtMs: 0, resources: {} } as const;
  return record(mounting, { uid }, { life });
}

it('only tasks with write access are evicted when a volume exceeds its capacity', async () => {
  mkdirSync(join(directory, 'pv'));
  writeFileSync(join(directory, 'pv/file'), Buffer.alloc(2 * 2 ** 20, 1));
  const evicted = async (storage: string): Promise<string[]> => {
    const volume = {
      metadata: { name: 'pv', annotations: { [provisionedByAnnotation]: localProvisioner } },
      spec: { capacity: { storage } },
    } as unknown as PersistentVolume;
    const told: string[] = [];
    await enforceCapacity({
      volumeAt: () => volume,
      records: () => [running('writer'), running('reader', true)],
      evict: (uid, { message }) => told.push(`${uid}: ${message}`),
      signal: new AbortController().signal,
    });
    return told;
  };
  expect(await evicted('3Mi')).toEqual([]);
  expect(await evicted('1Mi')).toEqual([
    expect.stringMatching(
      /^writer: Usage of the volume of claim "data" exceeds its capacity "1Mi": (2Mi|2\d+Ki)$/,
    ),
  ]);
});
