/** Shows the steps of the deployer in its log and in `status.progress`, without making the deployer wait. */
import { isActive } from '../../../api/kinds/applications/application-state.ts';
import { type AppAccess, changeStatus } from '../app-access.ts';

const maxLength = 1000;

export class ProgressWriter {
  readonly #access: AppAccess;
  #newest: string | undefined;
  #writing: Promise<unknown> = Promise.resolve();

  constructor(access: AppAccess) {
    this.#access = access;
  }

  /** A step that another follows before it is written appears only in the log. */
  report(text: string): void {
    this.#access.onProgress(text);
    this.#newest = text;
    this.#writing = this.#writing.then(() =>
      this.#newest === text ? this.#write(text.slice(0, maxLength)) : undefined,
    );
  }

  /** Waits for the writes, and then clears the progress unless a release continues. */
  async close(): Promise<void> {
    this.#newest = undefined;
    await this.#writing;
    await changeStatus(this.#access, (status) => {
      if (!status.releases?.some(isActive)) delete status.progress;
    });
  }

  /** Ignores errors, because the next step or `close` writes again. */
  #write(progress: string): Promise<unknown> {
    return changeStatus(this.#access, (status) => {
      status.progress = progress;
    }).catch(() => {});
  }
}
