/** Simulates the usage that node agents report. Every container uses the same amount. */

import { Task } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { NodeClient } from '../../../api/server/agents/node-client.ts';
import type { NodeSummary } from '../../../api/server/agents/node-summary.ts';
import type { Client } from '../../../client/client.ts';

const milliCpu = 100;
const memoryBytes = 64 * 1024 ** 2;

export function usageOf(client: () => Client | undefined): NodeClient {
  async function* summary(host: string): AsyncGenerator<Buffer> {
    const tasks = await client()?.list(Task, { fieldSelector: `spec.nodeName=${host}` });
    yield Buffer.from(JSON.stringify(summaryOf(tasks?.items ?? [])));
  }
  return {
    stream: async (url) => summary(url.hostname),
    openStream: () => Promise.reject(new ApiError('ServiceUnavailable', 'nothing runs here')),
  };
}

function summaryOf(tasks: readonly Task[]): NodeSummary {
  const usage = {
    cpu: { time: new Date().toISOString(), usageNanoCores: milliCpu * 1e6, windowMs: 0 },
    memory: { workingSetBytes: memoryBytes },
  };
  return {
    node: usage,
    pods: tasks.map(({ metadata, spec }) => ({
      ...usage,
      podRef: { uid: metadata.uid ?? '' },
      containers: spec.containers.map(({ name }) => ({ ...usage, name })),
    })),
  };
}
