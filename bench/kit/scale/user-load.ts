/** The requests of a cluster's users: a steady churn of single objects, and lists of Pods. Times each call. */
import { ConfigMap, Pod } from '../../../api/kinds/resources.ts';
import type { ObjectKey } from '../../../client/client.ts';
import type { HttpClient } from '../../../client/http-client.ts';
import { collectionPath, withQuery } from '../../../client/resource-path.ts';
import { sleep, systemClock } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import { deploymentsOf, namespaceOf } from './blocks.ts';
import { progress } from './progress.ts';

export interface UserLoadOptions {
  client: HttpClient;
  blocks: number;
  /** The Pods of the first namespace, by Deployment. Those of the others have the same names. */
  pods: ReadonlyMap<string, readonly Pod[]>;
  /** Pods deleted per second. Their ReplicaSets replace them. */
  churn: number;
}

export interface CallStats {
  durationsMs: number[];
  failed: number;
}

interface ListForm {
  namespace?: string;
  limit?: number;
  accept?: string;
}

const clusterLists: Record<string, ListForm> = {
  'LIST all Pods': {},
  'LIST all Pods, in pages of 500': { limit: 500 },
  'LIST all Pods, as a Table': { accept: 'application/json;as=Table;v=v1;g=meta.k8s.io' },
};

export class UserLoad {
  readonly #options: UserLoadOptions;
  readonly #deployments: Required<ObjectKey>[];
  #calls = new Map<string, CallStats>();
  #rounds = 0;

  constructor(options: UserLoadOptions) {
    this.#options = options;
    this.#deployments = deploymentsOf(options.blocks);
  }

  /** Keeps up the churn during `work`, however slow the responses are. Returns the calls by name. */
  async during(work: () => Promise<unknown>): Promise<Map<string, CallStats>> {
    const { churn, blocks } = this.#options;
    this.#calls = new Map();
    const started: Promise<unknown>[] = [];
    const listOne = (): Promise<void> => this.#list({ namespace: namespaceOf(this.#rounds % blocks) });
    const timers = [
      setInterval(() => started.push(this.#churn(this.#rounds++)), 1000 / churn),
      setInterval(() => started.push(this.#timed('LIST Pods of a namespace', listOne)), 2000),
    ];
    await work().finally(() => timers.map(clearInterval));
    await Promise.all(started);
    return this.#calls;
  }

  /** Lists all Pods in each form in turn, for at least this long. */
  async listCluster(seconds: number): Promise<void> {
    for (const endMs = performance.now() + seconds * 1000; performance.now() < endMs;)
      for (const [name, form] of Object.entries(clusterLists)) {
        await this.#timed(name, () => this.#list(form));
        progress(`${name}: ${Math.round(this.#calls.get(name)!.durationsMs.at(-1)!)} ms`);
        await sleep(systemClock, 2000);
      }
  }

  async #churn(round: number): Promise<void> {
    const { client, pods } = this.#options;
    const { namespace, name } = this.#deployments[round % this.#deployments.length]!;
    const next = pods.get(name)![Math.floor(round / this.#deployments.length)];
    // The churn of a small cluster ends when every original Pod has been replaced.
    if (!next) return;
    const pod = { namespace, name: next.metadata.name };
    const body = { metadata: { annotations: { round: String(round) } } };
    await this.#timed('GET Pod', () => client.get(Pod, pod));
    await this.#timed('PATCH Pod', () => client.patch(Pod, pod, { type: 'strategic', body }));
    await this.#timed('DELETE Pod', () => client.delete(Pod, pod));
    const metadata = { namespace, name: `settings-${round}` };
    const created = await this.#timed('POST ConfigMap', () => client.create(ConfigMap, { metadata }));
    if (created)
      await this.#timed('PUT ConfigMap', () => client.update(ConfigMap, { ...created, data: { a: 'b' } }));
  }

  /** Receives every page, and reads only its continue token. */
  async #list({ namespace, limit, accept }: ListForm): Promise<void> {
    let token: string | undefined;
    do {
      const path = withQuery(collectionPath(Pod, namespace), { limit, continue: token });
      let head = '';
      for await (const chunk of this.#options.client.stream(path, undefined, accept))
        if (head.length < 1000) head += chunk.toString('latin1', 0, 1000);
      token = /"continue":"([^"]+)"/.exec(head)?.[1];
    } while (token);
  }

  async #timed<T>(name: string, call: () => Promise<T>): Promise<T | undefined> {
    const calls = this.#calls.get(name) ?? { durationsMs: [], failed: 0 };
    this.#calls.set(name, calls);
    const startMs = performance.now();
    try {
      return await call();
    } catch (error) {
      if (calls.failed++ === 0) progress(`${name} failed: ${messageOf(error)}`);
      return undefined;
    } finally {
      calls.durationsMs.push(performance.now() - startMs);
    }
  }
}
