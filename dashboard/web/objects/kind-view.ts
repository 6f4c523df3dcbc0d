/** What a kind can add to the generic page of an object. */
import type { ComponentChildren } from 'preact';
import type { Health } from '../../../api/meta/health.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import type { ObjectAddress } from '../../protocol/kinds.ts';
import type { ActionTarget } from '../actions/actions.tsx';

export interface ViewProps<T = AnyObject> {
  object: T;
  health: Health | undefined;
  address: ObjectAddress;
  on: ActionTarget;
}

type Part<T> = (props: ViewProps<T>) => ComponentChildren;

export interface KindView<T = AnyObject> {
  /** The cards of the first tab. Defaults to the columns of the kind's list. */
  Overview?: Part<T>;
  /** Whether `Overview` shows the object's problem and conditions, so that the page does not repeat them. */
  showsProblem?: boolean;
  /** Buttons besides Edit and Delete. */
  Actions?: Part<T>;
  Activity?: Part<T>;
  Logs?: Part<T>;
  /** Renders what can still be shown about a deleted object. */
  Remains?: (props: { address: ObjectAddress }) => ComponentChildren;
}
