/** Runs one breakage on new copies of the shop: breaks it, asks `gantry why`, tries each advised fix, and repairs it. */
import { diagnosisText, problemsText } from '../../../cli/why/diagnosis-text.ts';
import { systemClock as clock, sleep } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import { poll } from '../../../lib/poll.ts';
import { Shop } from '../shop/shop.ts';
import type { ShopCluster } from '../shop/shop-cluster.ts';
import type { Breakage } from './breakage.ts';
import { type Answer, fixesIn } from './score.ts';

const quietMs = 20_000;
/** Allows for the restart back-off of a container that has crashed since the breakage. */
const fixTimeoutMs = 180_000;

export class Incident {
  /** What the customer saw. */
  symptom: string | undefined;
  answer: Answer | undefined;
  /** Whether each advised fix helped. */
  readonly fixes: boolean[] = [];
  /** False if a step failed, such as a breakage that affected no customer or a repair that did not work. */
  isComplete = false;
  readonly transcript: string[] = [];
  readonly breakage: Breakage;
  readonly #askAfterMs: number;

  constructor(breakage: Breakage, askAfterMs: number) {
    this.breakage = breakage;
    this.#askAfterMs = askAfterMs;
  }

  async run(cluster: ShopCluster): Promise<void> {
    try {
      let fixes: string[] = [];
      // Each fix gets its own broken shop, so that it cannot benefit from another fix.
      do {
        await this.#onBrokenShop(new Shop(cluster), async (shop) => {
          if (!this.answer) fixes = fixesIn((this.answer = await this.#ask(shop)));
          const fix = fixes.shift();
          return fix !== undefined && this.#tryFix(shop, fix.replace(/\bshop\d+\b/g, shop.namespace));
        });
      } while (fixes.length > 0);
      this.isComplete = true;
    } catch (error) {
      this.transcript.push(`INCOMPLETE: ${messageOf(error)}`);
    }
  }

  /** `respond` returns whether it has made the shop work again. */
  async #onBrokenShop(shop: Shop, respond: (shop: Shop) => Promise<boolean>): Promise<void> {
    try {
      await shop.deploy();
      // An active team always has a recent release, which `why` must not blame.
      await shop.gantry('set', 'env', 'job/web', 'BANNER=sale');
      await shop.gantry('rollout', 'status', 'job/web');
      await sleep(clock, quietMs);
      await shop.requireService('a harmless release');

      const injected = await this.breakage.inject(shop);
      let isFixed = false;
      try {
        if (!(await poll(() => shop.symptom, { clock, intervalMs: 250, timeoutMs: 120_000 })))
          throw new Error('the breakage affects no customer');
        isFixed = await respond(shop);
      } finally {
        if (typeof injected === 'function') await injected();
        else if (!isFixed) await this.breakage.repair?.(shop);
      }
      if (!isFixed) await shop.requireService('the repair');
    } finally {
      await shop.remove();
    }
  }

  /** Asks once, at a fixed time. Asking until the answer is right would hide the wrong answers. */
  async #ask(shop: Shop): Promise<Answer> {
    await sleep(clock, this.#askAfterMs);
    this.symptom = shop.symptom;
    if (!this.symptom) throw new Error('the shop has recovered by itself');
    const { ask = 'ingress/web', runsAlone } = this.breakage;
    const diagnosis = { warnings: [], ...JSON.parse(await shop.gantry('why', ask, '-o', 'json')) };
    const list = JSON.parse(await (runsAlone ? shop.cluster : shop).gantry('why', '-o', 'json'));
    this.transcript.push(
      `$ gantry why ${ask}\n${diagnosisText(diagnosis, [], clock.now())}`,
      `$ gantry why\n${problemsText(list, clock.now())}`,
    );
    return { diagnosis, problems: list.problems };
  }

  async #tryFix(shop: Shop, command: string): Promise<boolean> {
    const { exitCode, stdout, stderr } = await shop.cluster.visitor.tryShell(command);
    const helps = exitCode === 0 && (await shop.serves(fixTimeoutMs));
    this.fixes.push(helps);
    this.transcript.push(`$ ${command}\n${stdout}${stderr}\nThe fix ${helps ? 'helped' : 'DID NOT HELP'}.`);
    return helps;
  }
}
