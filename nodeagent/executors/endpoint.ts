/**
 * Chooses the endpoint at which a Mesos executor reaches the agent: a loopback address that is unique on the
 * machine. Pure functions.
 */
import { createHash } from 'node:crypto';

export interface Endpoint {
  address: string;
  port: number;
  /** The bearer token that the executor receives as MESOS_EXECUTOR_AUTHENTICATION_TOKEN. */
  token: string;
}

/** The default port of a Mesos agent. */
export const firstExecutorPort = 5051;
const addressesPerPort = 8;

/**
 * Returns a loopback address and port on which the agent can try to listen for a Mesos executor. If they are
 * in use, the caller increments `attempt` to get different ones. They may be in use by another node's agent
 * on the same machine, or by a program that listens on all addresses.
 */
export function endpointFor(uid: string, attempt: number): { address: string; port: number } {
  const [one = 0, two = 0, three = 0] = createHash('sha256').update(`${uid}/${attempt}`).digest();
  // Use the upper half of 127.0.0.0/8, to avoid loopback addresses that were configured manually. Those tend
  // to be in or near 127.0.0.0/16.
  const address = `127.${(one % 127) + 128}.${two}.${(three % 254) + 1}`;
  return { address, port: firstExecutorPort + Math.floor(attempt / addressesPerPort) };
}
