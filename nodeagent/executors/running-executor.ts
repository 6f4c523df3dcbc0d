/**
 * The agent's connection to one Mesos executor. It serves the HTTP endpoint that the executor connects to. It
 * also tracks whether the executor is subscribed to events, and how long the executor has been disconnected.
 */
import type { Socket } from 'node:net';
import type {
  ExecutorCall,
  ExecutorEvent,
  ExecutorInfo,
  FrameworkInfo,
} from '../../client/mesos/messages.ts';
import { isHeldBy } from '../../client/transport/socket-owner.ts';
import type { Clock } from '../../lib/clock.ts';
import { processesIn } from '../cgroup/cgroup-files.ts';
import { taskCgroup } from '../hooks/cgroup.ts';
import type { NodeFacts } from '../node/node-facts.ts';
import { taskProcesses } from '../runtime/oci/container-processes.ts';
import { liveCid, type TaskRecord } from '../task/task-record.ts';
import { parsed } from './delegated-task.ts';
import type { Endpoint } from './endpoint.ts';
import { callerOf } from './executor-environment.ts';
import { ExecutorServer } from './executor-server.ts';
import { MessageBox } from './message-box.ts';

export type ExecutorNode = Pick<NodeFacts, 'name' | 'isRootless' | 'cgroups' | 'cgroupParent'>;

export interface RunningExecutorOptions {
  record: TaskRecord;
  endpoint: Endpoint;
  node: ExecutorNode;
  onCall: (call: ExecutorCall) => void;
  clock: Clock;
}

/** The interval between heartbeats to the executor. A Mesos agent uses the same interval. */
const heartbeatMs = 30 * 60_000;

export class RunningExecutor {
  readonly messages = new MessageBox();
  readonly #options: RunningExecutorOptions;
  readonly #server: ExecutorServer;
  #disconnectedSinceMs: number;
  #heartbeatAtMs = 0;

  constructor(options: RunningExecutorOptions) {
    const { record, endpoint, onCall, clock } = options;
    this.#options = options;
    this.#disconnectedSinceMs = clock.monotonicMs();
    this.#server = new ExecutorServer({
      ...endpoint,
      caller: callerOf(record),
      isExecutor: (socket) => this.#isOwn(socket),
      onCall,
      onDisconnect: () => {
        this.#disconnectedSinceMs = clock.monotonicMs();
      },
    });
  }

  /** Starts listening on the executor's endpoint. Throws if the address is already in use. */
  open(): Promise<void> {
    return this.#server.open();
  }

  close(): Promise<void> {
    return this.#server.close();
  }

  get isListening(): boolean {
    return this.#server.isListening;
  }

  /**
   * How long the running Mesos executor has been without a connection (subscription) to the agent. 0 if the
   * executor is connected or is not running.
   */
  get disconnectedMs(): number {
    const { record, clock } = this.#options;
    const starts = record.containers.flatMap(({ life }) =>
      life.state === 'running' ? [life.startedAtMs] : [],
    );
    if (this.isListening || starts.length === 0) return 0;
    return Math.min(clock.monotonicMs() - this.#disconnectedSinceMs, clock.now() - Math.max(...starts));
  }

  send(event: ExecutorEvent): void {
    this.#server.send(event);
  }

  sendSubscribed(): void {
    const { record, endpoint, node, clock } = this.#options;
    const { info, framework } = record.task.spec.executorOf ?? {};
    const [cid] = record.containers.flatMap((container) => liveCid(container) ?? []);
    this.#heartbeatAtMs = clock.monotonicMs() + heartbeatMs;
    this.send({
      type: 'SUBSCRIBED',
      subscribed: {
        executor_info: parsed<ExecutorInfo>(info) as ExecutorInfo,
        framework_info: parsed<FrameworkInfo>(framework) as FrameworkInfo,
        agent_info: { id: { value: node.name }, hostname: node.name, port: endpoint.port },
        ...(cid === undefined ? {} : { container_id: { value: cid } }),
      },
    });
  }

  beat(): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (!this.isListening || nowMs < this.#heartbeatAtMs) return;
    this.#heartbeatAtMs = nowMs + heartbeatMs;
    this.send({ type: 'HEARTBEAT' });
  }

  /**
   * Returns whether the connection comes from a process of the Mesos executor. If tasks run as plain
   * processes, this cannot be checked, and the result is always true.
   */
  async #isOwn(socket: Socket): Promise<boolean> {
    const { node, record } = this.#options;
    if (!node.cgroups) return !node.isRootless || isHeldBy(taskProcesses(record), socket);
    return isHeldBy(await processesIn(node.cgroups.directory(taskCgroup(node, record))), socket);
  }
}
