/** The choices that the browser remembers: the namespace and the theme. */
import { BehaviorSubject, fromEvent, merge, skip } from 'rxjs';
import { useSubject } from '../data/observed.ts';

function remembered(item: string): BehaviorSubject<string> {
  const subject = new BehaviorSubject(localStorage.getItem(item) ?? '');
  subject.pipe(skip(1)).subscribe((value) => localStorage.setItem(item, value));
  return subject;
}

/** Empty for all namespaces. */
export const chosenNamespace = remembered('namespace');
/** `light`, `dark`, or empty to follow the system. */
export const chosenTheme = remembered('theme');
export const shownTheme = new BehaviorSubject('light');

export function useNamespace(): string | undefined {
  return useSubject(chosenNamespace) || undefined;
}

const systemIsDark = matchMedia('(prefers-color-scheme: dark)');
merge(chosenTheme, fromEvent(systemIsDark, 'change')).subscribe(() => {
  const theme = chosenTheme.value || (systemIsDark.matches ? 'dark' : 'light');
  document.documentElement.dataset['theme'] = theme;
  shownTheme.next(theme);
});
