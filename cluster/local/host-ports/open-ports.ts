/** Keeps exactly those ports of the machine open that the Services of a local cluster ask for. */
import type { Service } from '../../../api/kinds/resources.ts';
import {
  formatHostPort,
  type HostPort,
  hostPortsAnnotation,
  parseHostPorts,
} from '../../../api/kinds/services/host-ports.ts';
import { hasCode } from '../../../lib/errors.ts';
import { sha256Hex } from '../../../lib/sha256.ts';
import type { Forward, Forwarder, Target } from './forwarder.ts';
import { listenOn } from './listeners.ts';
import { holderOf, type PortState, portProblem } from './port-states.ts';

interface Request {
  key: string;
  state: PortState;
  target: Target;
}

/** The dynamic ports of RFC 6335. */
const dynamicPorts = { first: 49_152, count: 16_384 };
const maxDynamicAttempts = 20;

export class OpenPorts {
  readonly #open = new Map<string, { state: PortState; forwarder: Forwarder }>();
  /** Looking up the program that holds a port is slow, so a problem is described only once. */
  #problems = new Map<string, string>();
  readonly #forward: Forward;

  constructor(forward: Forward) {
    this.#forward = forward;
  }

  /** Opens and closes ports, and retries those that failed. An open port stays with its Service. */
  async sync(services: readonly Service[]): Promise<PortState[]> {
    const forwards = services.flatMap(forwardsOf);
    const keys = new Set(forwards.map(({ key }) => key));
    for (const [key, { forwarder }] of this.#open) {
      if (keys.has(key)) continue;
      await forwarder.close();
      this.#open.delete(key);
    }
    const problems = new Map<string, string>();
    for (const forward of forwards.filter(({ key }) => !this.#open.has(key)))
      await this.#start(forward).catch((error: unknown) => {
        const { key, state } = forward;
        const holder = holderOf(
          state.wanted,
          [...this.#open.values()].map(({ state }) => state),
        );
        problems.set(key, this.#problems.get(key) ?? portProblem(state.wanted, error, holder));
      });
    this.#problems = problems;
    return forwards.map(
      ({ key, state }) => this.#open.get(key)?.state ?? { ...state, problem: problems.get(key)! },
    );
  }

  async #start({ key, state, target }: Request): Promise<void> {
    const ports = state.wanted.hostPort === 0 ? dynamicCandidates(state) : [state.wanted.hostPort];
    for (const port of ports)
      try {
        const forwarder = await this.#forward(await listenOn({ ...state.wanted, hostPort: port }), target);
        this.#open.set(key, { state: { ...state, port }, forwarder });
        return;
      } catch (error) {
        if (port === ports.at(-1) || !hasCode(error, 'EADDRINUSE')) throw error;
      }
  }
}

/** The candidates depend only on the Service, so that its port normally survives a restart. */
function dynamicCandidates({ namespace, service, wanted }: PortState): number[] {
  const start = Number.parseInt(sha256Hex(`${namespace}/${service}:${wanted.servicePort}`, 8), 16);
  const { first, count } = dynamicPorts;
  return Array.from({ length: maxDynamicAttempts }, (_, step) => first + ((start + step) % count));
}

function forwardsOf({ metadata, spec: { clusterIP: host } }: Service): Request[] {
  const { namespace = '', name: service, annotations } = metadata;
  if (!host || host === 'None' || metadata.deletionTimestamp) return [];
  const entries = new Map<string, HostPort>(
    parseHostPorts(annotations?.[hostPortsAnnotation])?.map((port) => [formatHostPort(port), port]),
  );
  return [...entries].map(([entry, wanted]) => ({
    key: `${namespace}/${service} ${host} ${entry}`,
    state: { namespace, service, wanted },
    target: { hosts: [host], port: wanted.servicePort },
  }));
}
