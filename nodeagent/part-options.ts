/** What the agent injects into its long-running parts. Each part's own options extend one of these. */
import type { Client } from '../client/client.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';

export interface PartOptions {
  clock: Clock;
  logger: Logger;
}

export interface ApiPartOptions extends PartOptions {
  client: Client;
}
