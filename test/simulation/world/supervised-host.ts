/** A machine that starts its components when it boots, and restarts those that exit. */
import { ApiError } from '../../../api/meta/api-error.ts';
import { Host, kernel, Process } from '../kernel/kernel.ts';
import { trace } from '../kernel/trace.ts';
import type { World } from './world.ts';

const restartMs = 1000;

export abstract class SupervisedHost extends Host {
  readonly world: World;
  override isOn = false;
  /** Whether the machine will never boot again. */
  isGone = false;
  bootedMs = 0;

  constructor(name: string, world: World) {
    super(name);
    this.world = world;
  }

  protected abstract boot(): void;

  powerOn(): void {
    if (this.isOn || this.isGone) return;
    trace.add(() => `${this.name} boots`);
    this.isOn = true;
    this.bootedMs = kernel.nowMs;
    this.boot();
  }

  /** Cuts the power, and restores it after `forMs`. */
  powerOff(forMs: number): void {
    this.isOn = false;
    for (const process of this.processes) process.kill();
    if (Number.isFinite(forMs)) this.world.process.after(forMs, () => this.powerOn());
    else this.isGone = true;
  }

  protected supervise(name: string, main: () => Promise<void>): void {
    const process = new Process(this, name);
    process.onExit.add(() => this.isOn && this.supervise(name, main));
    process.after(restartMs, () =>
      main().catch((error: unknown) => {
        if (!(error instanceof ApiError)) throw error;
        trace.add(() => `exits: ${error.message}`);
        process.kill();
      }),
    );
  }
}
