/** Connects RxJS Observables to components. */
import { useLayoutEffect, useState } from 'preact/hooks';
import type { BehaviorSubject, Observable } from 'rxjs';

/** Data from the server. Both fields are unset while it loads, and both are set if it is outdated. */
export interface Loadable<T> {
  data?: T | undefined;
  error?: { reason?: string; message: string } | undefined;
}

/** Subscribes for as long as `key` stays the same. Returns the latest value of that subscription. */
export function useObserved<T>(create: () => Observable<T>, key = ''): T | undefined {
  const [latest, setLatest] = useState<{ key: string; value: T }>();
  useLayoutEffect(() => {
    const subscription = create().subscribe((value) => setLatest({ key, value }));
    return () => subscription.unsubscribe();
  }, [key]);
  return latest?.key === key ? latest.value : undefined;
}

export function useSubject<T>(subject: BehaviorSubject<T>): T {
  const [, setValue] = useState(subject.value);
  useLayoutEffect(() => {
    const subscription = subject.subscribe(setValue);
    return () => subscription.unsubscribe();
  }, [subject]);
  return subject.value;
}
