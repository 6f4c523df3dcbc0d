/** The frame around every page: the top bar, the sidebar and the state of the connection. */
import type { ComponentChildren } from 'preact';
import { useErrorBoundary, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { messageOf } from '../../../lib/errors.ts';
import type { Kind } from '../../protocol/kinds.ts';
import { askedAction, OpenDialog } from '../actions/actions.tsx';
import { outage } from '../data/connection.ts';
import { useFetched } from '../data/fetched.ts';
import { outdated } from '../data/live.ts';
import { useSubject } from '../data/observed.ts';
import { hasLogin } from '../login/key.ts';
import { User } from '../login/login.tsx';
import { KindsContext } from '../state/kinds.ts';
import { chosenTheme } from '../state/preferences.ts';
import { addressOf, useRoute } from '../state/routing.ts';
import { Loaded, Notice } from '../ui/panels.tsx';
import { NamespacePicker } from './namespace-picker.tsx';
import { firstPageOf, type Section, sectionGroups, sectionOf } from './navigation.ts';
import { needsKinds, Page } from './pages.tsx';

export function App() {
  const { path } = useRoute();
  const [page = ''] = path;
  const section = sectionOf(page);
  // Discovery has no watch, so fetch the kinds again on each page under "All resources", which lists custom kinds.
  const fetched = useFetched<Kind[]>('/kinds', { version: firstPageOf(section) === 'resources' && page });
  const kinds = useRef(fetched.data);
  kinds.current = fetched.data ?? kinds.current;
  const [isMenuOpen, setMenuOpen] = useState(false);
  const main = useRef<HTMLElement>(null);
  useLayoutEffect(() => {
    askedAction.next(undefined);
    main.current?.focus();
    scrollTo(0, 0);
  }, [path.join('/')]);
  return (
    <KindsContext.Provider value={kinds.current ?? []}>
      <header class="top-bar">
        <button
          type="button"
          class="menu-button"
          aria-label="Menu"
          aria-expanded={isMenuOpen}
          onClick={() => setMenuOpen(!isMenuOpen)}
        >
          <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
            <path d="M2 4h12M2 8h12M2 12h12" />
          </svg>
        </button>
        <a class="brand" href={addressOf()}>
          <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
            <path d="M1 2.5h14M2.8 2.5V14M13.2 2.5V14M8 2.5V7M5.8 7h4.4v3.5H5.8z" />
          </svg>
          Gantry
        </a>
        <NamespacePicker />
      </header>
      <Sidebar current={section} isOpen={isMenuOpen} onChoose={() => setMenuOpen(false)} />
      <main ref={main} tabIndex={-1}>
        <ConnectionBanner />
        {(kinds.current || !(needsKinds(page) || fetched.error)) && (
          <Guarded key={path.join('/')}>
            <Page path={path} />
          </Guarded>
        )}
        {!kinds.current && <Loaded of={fetched}>{() => null}</Loaded>}
        <OpenDialog />
      </main>
    </KindsContext.Provider>
  );
}

function Sidebar({ current, isOpen, onChoose }: { current: Section; isOpen: boolean; onChoose: () => void }) {
  return (
    <nav class={isOpen ? 'sidebar open' : 'sidebar'} aria-label="Main">
      {Object.entries(sectionGroups).map(([group, sections]) => (
        <div key={group}>
          {group && <small>{group}</small>}
          {sections.map((section) => (
            <a
              key={section.title}
              href={addressOf(firstPageOf(section))}
              aria-current={section === current ? 'page' : undefined}
              onClick={onChoose}
            >
              {section.title}
            </a>
          ))}
        </div>
      ))}
      <div class="stack">
        <select
          aria-label="Theme"
          value={useSubject(chosenTheme)}
          onChange={({ currentTarget }) => chosenTheme.next(currentTarget.value)}
        >
          <option value="">System theme</option>
          <option value="light">Light theme</option>
          <option value="dark">Dark theme</option>
        </select>
        {hasLogin && <User />}
      </div>
    </nav>
  );
}

function ConnectionBanner() {
  const [clusterError] = useSubject(outdated).values();
  const reason = useSubject(outage) ?? clusterError;
  if (reason === undefined) return null;
  return (
    <div class="connection">
      <Notice type="error">
        <strong>Disconnected:</strong> {reason}. This page may be out of date. Reconnecting…
      </Notice>
    </div>
  );
}

/** Keeps the navigation working if a page cannot render an object. */
function Guarded({ children }: { children: ComponentChildren }) {
  const [error] = useErrorBoundary((thrown) => reportError(thrown));
  return error ? <Notice type="error">This page could not be shown: {messageOf(error)}</Notice> : children;
}
