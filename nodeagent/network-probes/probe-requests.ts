/**
 * Serves `GET /probe/{namespace}/{task}/{container}?uid=&probe=…`, which sends network probes on behalf of a task.
 * Each request starts one prober (main.ts) in the task's network namespace, so the task's policies apply to it.
 *
 * Invariant: the agent itself opens no connection and no file that a task controls, and a prober ends within seconds,
 * also if the agent dies.
 */

import { ApiError } from '../../api/meta/api-error.ts';
import { type NetworkProbe, parseProbes, probeLimits } from '../../api/meta/streams/network-probes.ts';
import { endOf, type HttpServer, queryOf } from '../../client/transport/http-server.ts';
import { nameFiles } from '../hooks/names.ts';
import type { NodeFacts } from '../node/node-facts.ts';
import { runtimeTypeOf } from '../runtime/oci/runtimes/runtime-types.ts';
import { tryStartCommand } from '../start-command.ts';
import {
  type ContainerRecord,
  containerRecordOf,
  containerSpec,
  type TaskRecord,
  taskRecordOf,
} from '../task/task-record.ts';
import type { ProberInput } from './task-identity.ts';

export interface ProbeRequestsOptions {
  records: () => TaskRecord[];
  /** Returns the path of a task's own network namespace. */
  networkOf: (uid: string) => string;
  node: NodeFacts;
  /** The command that runs main.ts. */
  prober: readonly string[];
}

/** A namespace cannot use up the node's probers. */
const maxProbers = { perNamespace: 8, perNode: 16 };
/** Leaves a busy node time to start the prober, and ends before the API server gives up. */
const proberTimeoutMs = probeLimits.timeoutMs + 2000;

export class ProbeRequests {
  readonly #options: ProbeRequestsOptions;
  readonly #running = new Set<{ namespace: string }>();

  constructor(options: ProbeRequestsOptions) {
    this.#options = options;
  }

  serve(server: HttpServer): void {
    server.get('/probe/:namespace/:name/:container', async (request, reply) => {
      const { namespace, name, container } = request.params as Record<
        'namespace' | 'name' | 'container',
        string
      >;
      const query = queryOf(request);
      const probes = parseProbes(query.getAll('probe'));
      const record = taskRecordOf(this.#options.records(), { namespace, name, uid: query.get('uid') });
      const input = this.#inputFor(record, containerRecordOf(record, container), probes);
      const report = await this.#run(record, input, endOf(reply));
      return reply.type('application/json').send(report);
    });
  }

  #inputFor(record: TaskRecord, container: ContainerRecord, probes: NetworkProbe[]): ProberInput {
    const { metadata, spec } = record.task;
    const { hostNetwork = true, runtimeHandler } = spec;
    const { life } = container;
    const refuse = (reason: string): never => {
      throw new ApiError('Conflict', `task ${metadata.name} ${reason}`);
    };
    const runtime = runtimeTypeOf(runtimeHandler);
    if (runtime.hasOwnNetworkStack?.(runtimeHandler))
      refuse("uses its sandbox's network stack, which the node cannot enter");
    if (!hostNetwork && record.address === undefined) refuse('has no network yet');
    // On the host network, only the user of a running process tells what the node's packet filter allows the task.
    if (hostNetwork && life.state !== 'running') refuse('uses the host network, and is not running');
    const own = containerSpec(record, container);
    const { volumeMounts = [] } = own;
    const { hosts, 'resolv.conf': resolvConf } = nameFiles({
      node: this.#options.node,
      record,
      container: own,
    });
    const hasOwnFiles = volumeMounts.some(({ mountPath }) =>
      /^\/etc(\/hosts|\/resolv\.conf|\/)?$/.test(mountPath),
    );
    return {
      probes,
      hostNetwork,
      // For a sandbox, the recorded process is one of the node.
      pid: life.state === 'running' && !runtime.hasOwnKernel ? life.pid : undefined,
      files: hasOwnFiles ? undefined : { hosts, resolvConf },
    };
  }

  async #run({ uid, task }: TaskRecord, input: ProberInput, signal: AbortSignal): Promise<string> {
    const { networkOf, prober } = this.#options;
    const { namespace = '' } = task.metadata;
    const { perNamespace, perNode } = maxProbers;
    const own = [...this.#running].filter((each) => each.namespace === namespace);
    if (own.length >= perNamespace || this.#running.size >= perNode)
      throw new ApiError(
        'TooManyRequests',
        `too many probes are running (the limit is ${perNamespace} per namespace and ${perNode} per node); try again`,
        { retryAfterSeconds: 1 },
      );
    const slot = { namespace };
    this.#running.add(slot);
    const [command, ...args] = [
      ...(input.hostNetwork ? [] : ['nsenter', `--net=${networkOf(uid)}`]),
      ...prober,
    ];
    const { exitCode, stdout, stderr } = await tryStartCommand(command!, args, {
      input: JSON.stringify(input),
      timeoutMs: proberTimeoutMs,
      signal,
    }).finally(() => this.#running.delete(slot));
    if (exitCode === 0) return stdout;
    throw new ApiError('ServiceUnavailable', `the prober failed: ${stderr.trim().slice(0, 200)}`);
  }
}
