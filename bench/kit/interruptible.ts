/** Rejects at Ctrl-C or SIGTERM instead of ending the process, so that the caller can remove its cluster. */
export function interruptible<T>(work: Promise<T>): Promise<T> {
  // The listeners must stay, because execa ends the process at a signal that has no other listener.
  const interruption = new Promise<never>((_, reject) => {
    for (const signal of ['SIGINT', 'SIGTERM'])
      process.on(signal, () => reject(new Interrupted(`stopped by ${signal}`)));
  });
  return Promise.race([work, interruption]);
}

export class Interrupted extends Error {}
