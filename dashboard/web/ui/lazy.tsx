/** Loads a component's code when it is first shown. */
import type { FunctionComponent } from 'preact';
import { catchError, from, map, type Observable, of } from 'rxjs';
import { type Loadable, useObserved } from '../data/observed.ts';
import { Loaded } from './panels.tsx';

const error = { message: 'This part of the dashboard could not be loaded. Reload the page.' };

export function lazy<Props extends object>(
  load: () => Promise<FunctionComponent<Props>>,
): FunctionComponent<Props> {
  const loading = (): Observable<Loadable<FunctionComponent<Props>>> =>
    from(load()).pipe(
      map((data) => ({ data })),
      catchError(() => of({ error })),
    );
  return function Lazy(props: Props) {
    return <Loaded of={useObserved(loading) ?? {}}>{(Component) => <Component {...props} />}</Loaded>;
  };
}
