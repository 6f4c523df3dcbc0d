/** Follows whether the controllers run. All viewers share one result, because every user may read it. */
import { defer, distinctUntilKeyChanged, type Observable, repeat } from 'rxjs';
import type { ControllersStatus } from '../../../api/kinds/health/evidence.ts';
import type { Client } from '../../../client/client.ts';
import type { Clock } from '../../../lib/clock.ts';
import { readControllersStatus } from '../../../operations/objects/health-reader.ts';
import { after } from '../../../operations/watch/streams.ts';

const pollMs = 5000;

export class ControllersWatch {
  readonly #clock: Clock;
  #latest: { status: ControllersStatus; untilMs: number } = { status: {}, untilMs: 0 };
  /** The running request of each client. Clients do not share requests, so one that is throttled delays no other. */
  readonly #reads = new Map<Client, Promise<void>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  watch(client: Client): Observable<ControllersStatus> {
    return defer(() => this.#current(client)).pipe(
      repeat({ delay: () => after(this.#clock, pollMs) }),
      distinctUntilKeyChanged('controllersDownSince'),
    );
  }

  async #current(client: Client): Promise<ControllersStatus> {
    if (this.#clock.monotonicMs() < this.#latest.untilMs) return this.#latest.status;
    if (!this.#reads.has(client)) this.#reads.set(client, this.#read(client));
    await this.#reads.get(client);
    return this.#latest.status;
  }

  async #read(client: Client): Promise<void> {
    // Keep the last result after a failure. The view's own watches report an unreachable server or an expired login.
    const status = await readControllersStatus(client).catch(() => undefined);
    if (status) this.#latest = { status, untilMs: this.#clock.monotonicMs() + pollMs };
    this.#reads.delete(client);
  }
}
