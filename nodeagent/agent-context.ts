/** What the agent passes to each of its parts that calls the API server. */
import type { Client } from '../client/client.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';

export interface AgentContext {
  client: Client;
  clock: Clock;
  logger: Logger;
}
