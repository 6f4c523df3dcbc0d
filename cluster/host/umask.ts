/**
 * Runs `body` with the usual umask, which the processes that it starts inherit. Containers of any user must be able to
 * read what a node prepares for them, and every private file of a cluster gets its mode explicitly.
 */
export async function withUsualUmask<T>(body: () => Promise<T>): Promise<T> {
  const own = process.umask(0o022);
  try {
    return await body();
  } finally {
    process.umask(own);
  }
}
