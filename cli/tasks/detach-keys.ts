/**
 * Detects the detach sequence Ctrl-P Ctrl-Q in terminal input, as Docker does. All other keys go to the
 * container.
 */

const ctrlP = 0x10;
const ctrlQ = 0x11;

/** Yields the input until it contains Ctrl-P Ctrl-Q, then calls `detach` and stops. */
export async function* detachable(input: AsyncIterable<Buffer>, detach: () => void): AsyncGenerator<Buffer> {
  /**
   * Whether the input so far ends with Ctrl-P. That byte is held back until the next byte shows whether it
   * starts the detach sequence (Ctrl-P Ctrl-Q).
   */
  let kept = false;
  for await (const typed of input) {
    const bytes: Buffer = kept ? Buffer.concat([Buffer.of(ctrlP), typed]) : typed;
    const at = bytes.indexOf(Buffer.of(ctrlP, ctrlQ));
    if (at >= 0) {
      if (at > 0) yield bytes.subarray(0, at);
      return detach();
    }
    kept = bytes.at(-1) === ctrlP;
    const ready = kept ? bytes.subarray(0, -1) : bytes;
    if (ready.length > 0) yield ready;
  }
}
