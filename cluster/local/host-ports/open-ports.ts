/** Keeps exactly the requested ports of the machine open. */
import { isDeepStrictEqual } from 'node:util';
import { formatHostPort, type HostPort } from '../../../api/kinds/services/host-ports.ts';
import type { PortRequest } from './decide-ports.ts';
import type { Forward, Forwarder } from './forwarder.ts';
import { listenOn } from './listeners.ts';
import { holderOf, type PortState, portProblem } from './port-states.ts';

interface Opened {
  request: PortRequest;
  offset: number;
  /** One for each of the request's ports. */
  forwarders: Forwarder[];
}

export class OpenPorts {
  readonly #open = new Map<string, Opened>();
  /** Looking up the program that holds a port is slow, so a problem is described only once. */
  #problems = new Map<string, string>();
  readonly #forward: Forward;
  #earlier: readonly PortState[];

  /** `earlier` has the ports of a process that was killed. The first `sync` prefers them, so that URLs stay valid. */
  constructor(forward: Forward, earlier: readonly PortState[] = []) {
    this.#forward = forward;
    this.#earlier = earlier;
  }

  /** Opens and closes ports, and retries those that failed. An open port moves only for a request of higher rank. */
  async sync(inOrder: readonly PortRequest[]): Promise<PortState[]> {
    const requests = new Map(inOrder.map((request) => [keyOf(request), request]));
    for (const [key, { offset }] of this.#open)
      if (!requests.get(key)?.offsets.includes(offset)) await this.#close(key);
    const problems = new Map<string, string>();
    for (const [key, request] of requests) {
      const opened = this.#open.get(key);
      if (opened) retarget(opened, request);
      const problem = opened ? undefined : (request.problem ?? (await this.#start(request)));
      if (problem) problems.set(key, problem);
    }
    this.#problems = problems;
    this.#earlier = [];
    return [...requests].flatMap(([key, request]) => {
      const opened = this.#open.get(key);
      if (opened) return statesOf(opened);
      return request.ports.map((wanted) => ({ ...stateOf(request, wanted), problem: problems.get(key)! }));
    });
  }

  /** Returns the problem if the ports cannot be opened with any offset. */
  async #start(request: PortRequest): Promise<string | undefined> {
    const known = this.#problems.get(keyOf(request));
    let describe = (): string => 'one of its ports is reserved, and another is too high for a substitute';
    for (const offset of this.#offsetsOf(request)) {
      const opened: Opened = { request, offset, forwarders: [] };
      const ports = request.ports.map((port) => ({ ...port, hostPort: port.hostPort + offset }));
      // A request that keeps failing must not keep closing the connections of others.
      if (known === undefined) await this.#makeRoom(request, ports);
      try {
        for (const port of ports) {
          const target = { hosts: request.hosts, port: port.servicePort };
          opened.forwarders.push(await this.#forward(await listenOn(port), target));
        }
        this.#open.set(keyOf(request), opened);
        return undefined;
      } catch (error) {
        const failed = ports[opened.forwarders.length]!;
        describe = () =>
          portProblem(failed, error, holderOf(failed, [...this.#open.values()].flatMap(statesOf)));
        await closeAll(opened);
      }
    }
    return known ?? describe();
  }

  #offsetsOf(request: PortRequest): number[] {
    const key = keyOf({ ...request, ports: request.ports.slice(0, 1) });
    const earlier = this.#earlier.find((state) => keyOf({ ...state, ports: [state.wanted] }) === key);
    const kept = request.offsets.filter(
      (offset) => earlier && earlier.wanted.hostPort + offset === earlier.port,
    );
    return [...new Set([...kept, ...request.offsets])];
  }

  /** Closes the ports of lower rank that are in the way. They come later in the same `sync`, and get substitutes. */
  async #makeRoom(request: PortRequest, ports: readonly HostPort[]): Promise<void> {
    for (const [key, other] of this.#open)
      if (rankOf(other.request) < rankOf(request) && ports.some((port) => holderOf(port, statesOf(other))))
        await this.#close(key);
  }

  async #close(key: string): Promise<void> {
    await closeAll(this.#open.get(key)!);
    this.#open.delete(key);
  }
}

const rankOf = ({ automatic }: PortRequest): number =>
  ['LoadBalancer', 'Ingress', undefined].indexOf(automatic);

function keyOf({ automatic, namespace, service, ports }: Omit<PortRequest, 'offsets' | 'hosts'>): string {
  return [automatic, namespace, service, ...ports.map(formatHostPort)].join(' ');
}

function stateOf({ namespace, service, automatic }: PortRequest, wanted: HostPort): PortState {
  return { namespace, service, wanted, ...(automatic && { automatic }) };
}

function statesOf({ request, offset }: Opened): PortState[] {
  return request.ports.map((wanted) => ({ ...stateOf(request, wanted), port: wanted.hostPort + offset }));
}

function retarget(opened: Opened, request: PortRequest): void {
  if (isDeepStrictEqual(opened.request.hosts, request.hosts)) return;
  opened.request = request;
  for (const [index, { servicePort }] of request.ports.entries())
    opened.forwarders[index]?.setTarget({ hosts: request.hosts, port: servicePort });
}

async function closeAll({ forwarders }: Opened): Promise<void> {
  await Promise.all(forwarders.map((forwarder) => forwarder.close()));
}
