/**
 * Checks the passwords of basic authentication. Hashing is slow by design, and any client can ask for it. The
 * namespaces therefore take turns, and a correct password is hashed only once.
 */
import { createHmac, randomBytes } from 'node:crypto';
import { InFlightLimit } from '../../../../../lib/in-flight-limit.ts';
import { RecentMap } from '../../../../../lib/recent-map.ts';

export type VerifyPassword = (password: string, hash: string) => Promise<boolean>;

const maxWaiting = 64;
/** Limits the hashing time, which for SHA-crypt grows with the length of the password. */
const maxPasswordLength = 256;

export class PasswordChecker {
  readonly #verify: VerifyPassword;
  readonly #thread = new InFlightLimit(1);
  readonly #queues = new Map<string, { turn: InFlightLimit; waiting: number }>();
  /** Caches only correct passwords, so that wrong ones cannot evict them. The keys are HMACs, not plain text. */
  readonly #correct = new RecentMap<string, true>(10_000);
  readonly #key = randomBytes(32);

  constructor(verify: VerifyPassword) {
    this.#verify = verify;
  }

  /** Returns `busy` if too many checks for the namespace are waiting. */
  async check(namespace: string, password: string, hash: string): Promise<'correct' | 'wrong' | 'busy'> {
    if (password.length > maxPasswordLength) return 'wrong';
    const id = createHmac('sha256', this.#key).update(`${hash}:${password}`).digest('base64');
    if (this.#correct.get(id)) return 'correct';
    const queue = this.#queues.get(namespace) ?? { turn: new InFlightLimit(1), waiting: 0 };
    if (queue.waiting >= maxWaiting) return 'busy';
    this.#queues.set(namespace, queue);
    queue.waiting++;
    try {
      return await queue.turn.run(async () => {
        const isCorrect =
          this.#correct.get(id) ?? (await this.#thread.run(() => this.#verify(password, hash)));
        if (isCorrect) this.#correct.set(id, true);
        return isCorrect ? 'correct' : 'wrong';
      });
    } finally {
      if (--queue.waiting === 0) this.#queues.delete(namespace);
    }
  }
}
