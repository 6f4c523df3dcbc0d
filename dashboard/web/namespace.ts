/**
 * Stores the namespace that the user has selected on the start page. The page lists only that namespace,
 * which helps users who cannot read all namespaces. The choice is kept in local storage.
 */
import { useState } from 'preact/hooks';

const item = 'namespace';

/** Returns the selected namespace and a function that changes it. An empty string means all namespaces. */
export function useNamespace(): [string, (name: string) => void] {
  const [namespace, setNamespace] = useState(() => localStorage.getItem(item) ?? '');
  const choose = (name: string): void => {
    localStorage.setItem(item, name);
    setNamespace(name);
  };
  return [namespace, choose];
}
