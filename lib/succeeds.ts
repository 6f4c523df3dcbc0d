/** Resolves to true if the promise is fulfilled, and to false if it is rejected. */
export function succeeds(promise: Promise<unknown>): Promise<boolean> {
  return promise.then(
    () => true,
    () => false,
  );
}
