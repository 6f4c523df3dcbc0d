/** Pages are parts of the address after `#`: `#/jobs/default/web`. */
import { useEffect, useState } from 'preact/hooks';

export function addressOf(...parts: string[]): string {
  return `#/${parts.map(encodeURIComponent).join('/')}`;
}

/** The parts of the present address; changes with it. */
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
