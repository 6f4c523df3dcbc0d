/**
 * Streams the response to a SUBSCRIBE call on the Mesos operator API, in RecordIO format. The stream starts
 * with the cluster's current state and continues with change events.
 */
import type { Framework } from '../../api/kinds/resources.ts';
import { encodeRecord } from '../../client/mesos/record-io.ts';
import { type Coding, encodeMessage } from '../../client/mesos/wire.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import { frameworkInfo } from '../framework-message.ts';
import type { Connection, ResponseStream } from '../http/response.ts';
import { stateOf, type TaskState, tasksOf } from './cluster-state.ts';
import type { MasterView } from './master-view.ts';
import { agentMessage, frameworkMessage, stateMessage, taskMessage } from './v1-state.ts';

const heartbeatSeconds = 15;

export class EventFeed implements ResponseStream {
  readonly #master: MasterView;
  readonly #clock: Clock;
  readonly #coding: Coding;
  #heartbeat: Timer | undefined;
  /** The last state sent for each task, keyed by framework and task. */
  readonly #lastSent = new Map<string, string>();
  readonly #agents = new Set<string>();
  /**
   * For each framework ID, a fingerprint of the framework's state as last sent to the client. It is used to
   * detect changes.
   */
  readonly #frameworks = new Map<string, string>();

  constructor(master: MasterView, coding: Coding) {
    this.#coding = coding;
    this.#master = master;
    this.#clock = master.facts.clock;
  }

  connect(connection: Connection): void {
    const send = (event: object): void =>
      connection.write(encodeRecord(encodeMessage('master.Event', this.#coding, event)));
    const { cluster, onStop } = this.#master.facts;
    const state = stateOf(this.#master);
    for (const task of state.tasks) this.#lastSent.set(keyOf(task), task.status.state);
    for (const { node } of state.agents) this.#agents.add(node.metadata.name);
    for (const { framework } of state.frameworks)
      this.#frameworks.set(framework.metadata.uid ?? '', fingerprintOf(framework));
    const subscribed = { get_state: stateMessage(state), heartbeat_interval_seconds: heartbeatSeconds };
    send({ type: 'SUBSCRIBED', subscribed });
    this.#beat(send);
    const cleanups = [
      cluster.tasks.onChange(({ object }) => {
        for (const task of tasksOf(object)) if (this.#canSee(task)) this.#sendTaskEvent(task, send);
      }),
      cluster.nodes.onChange(({ type, object }) =>
        this.#sendAgentEvent(object.metadata.name, type === 'deleted', send),
      ),
      cluster.frameworks.onChange(({ type, object }) =>
        this.#sendFrameworkEvent(object, type === 'deleted', send),
      ),
      onStop(() => connection.end()),
      () => this.#heartbeat?.cancel(),
    ];
    connection.onClose(() => {
      for (const leave of cleanups.splice(0)) leave();
    });
  }

  /**
   * Returns whether the client of this event stream may see the task. The task's Mesos framework may already
   * be gone, because a framework is deleted before its tasks terminate.
   */
  #canSee(task: TaskState): boolean {
    const { framework } = this.#master.speakerOf(task.framework);
    return framework
      ? this.#master.canAccess(framework)
      : this.#master.isOperator || this.#lastSent.has(keyOf(task));
  }

  #beat(send: (event: object) => void): void {
    send({ type: 'HEARTBEAT' });
    this.#heartbeat = this.#clock.after(heartbeatSeconds * 1000, () => this.#beat(send));
  }

  #sendTaskEvent(task: TaskState, send: (event: object) => void): void {
    const { framework, status } = task;
    const before = this.#lastSent.get(keyOf(task));
    if (before === status.state) return;
    this.#lastSent.set(keyOf(task), status.state);
    if (before === undefined) send({ type: 'TASK_ADDED', task_added: { task: taskMessage(task) } });
    else
      send({
        type: 'TASK_UPDATED',
        task_updated: { framework_id: { value: framework }, status, state: status.state },
      });
  }

  #sendAgentEvent(name: string, isGone: boolean, send: (event: object) => void): void {
    if (isGone && this.#agents.delete(name))
      send({ type: 'AGENT_REMOVED', agent_removed: { agent_id: { value: name } } });
    if (isGone || this.#agents.has(name)) return;
    const agent = stateOf(this.#master).agents.find(({ node }) => node.metadata.name === name);
    if (!agent) return;
    this.#agents.add(name);
    send({ type: 'AGENT_ADDED', agent_added: { agent: agentMessage(agent) } });
  }

  #sendFrameworkEvent(object: Framework, isGone: boolean, send: (event: object) => void): void {
    const { uid = '' } = object.metadata;
    const before = this.#frameworks.get(uid);
    if (isGone && this.#frameworks.delete(uid))
      send({ type: 'FRAMEWORK_REMOVED', framework_removed: { framework_info: frameworkInfo(object) } });
    if (isGone || before === fingerprintOf(object)) return;
    const state = stateOf(this.#master).frameworks.find(({ framework }) => framework.metadata.uid === uid);
    if (!state) return;
    const framework = frameworkMessage(state);
    if (before === undefined) send({ type: 'FRAMEWORK_ADDED', framework_added: { framework } });
    else send({ type: 'FRAMEWORK_UPDATED', framework_updated: { framework } });
    this.#frameworks.set(uid, fingerprintOf(object));
  }
}

/**
 * Returns a fingerprint of a framework. An event is sent whenever the fingerprint changes. The fingerprint
 * omits the number of tasks, because tasks have their own events.
 */
function fingerprintOf({ metadata, status }: Framework): string {
  return `${metadata.generation} ${status.connected}`;
}

function keyOf({ framework, member, object }: TaskState): string {
  return `${framework}/${member.id}/${object.metadata.uid}`;
}
