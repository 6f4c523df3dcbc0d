/** The namespace whose objects the first page lists: who may not read all of them says which. The browser remembers it. */
import { useState } from 'preact/hooks';

const item = 'namespace';

/** Empty: all. */
export function useNamespace(): [string, (name: string) => void] {
  const [namespace, setNamespace] = useState(() => localStorage.getItem(item) ?? '');
  const choose = (name: string): void => {
    localStorage.setItem(item, name);
    setNamespace(name);
  };
  return [namespace, choose];
}
