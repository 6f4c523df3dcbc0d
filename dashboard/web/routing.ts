/** Routing by URL fragment, such as `#/jobs/default/web`. */
import { useEffect, useState } from 'preact/hooks';

export function addressOf(...parts: string[]): string {
  return `#/${parts.map(encodeURIComponent).join('/')}`;
}

/**
 * A hook that returns the path segments of the current URL fragment. The calling component renders again
 * whenever the fragment changes.
 */
export function useAddress(): string[] {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const follow = (): void => setHash(location.hash);
    addEventListener('hashchange', follow);
    return () => removeEventListener('hashchange', follow);
  }, []);
  return hash
    .replace(/^#?\/?/, '')
    .split('/')
    .map(decodeURIComponent);
}
