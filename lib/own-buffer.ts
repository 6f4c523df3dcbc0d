/** Prepares buffers for being kept in memory for a long time. */

/**
 * Copies `bytes` if they are a view into a much larger buffer, such as a gRPC message or a block of Node's buffer
 * pool. The view would keep all of that buffer in memory.
 */
export function ownBuffer(bytes: Buffer): Buffer {
  if (bytes.length * 2 >= bytes.buffer.byteLength) return bytes;
  const own = Buffer.allocUnsafeSlow(bytes.length);
  bytes.copy(own);
  return own;
}
