/** Buttons for the actions that the user may take on an object. Each opens a dialog to confirm. */
import { BehaviorSubject } from 'rxjs';
import { useFetched } from '../data/fetched.ts';
import { useSubject } from '../data/observed.ts';
import { withQuery } from '../data/request.ts';
import { ActionDialog, type AskedAction } from './action-dialog.tsx';
import { actionTexts } from './action-texts.ts';

/** An object, and the names of the actions that the user may take on it. */
export interface ActionTarget {
  target: string;
  namespace: string | undefined;
  allowed: readonly string[];
}

/** The action whose dialog is open. It is global, because an action often removes the button that started it. */
export const askedAction = new BehaviorSubject<AskedAction | undefined>(undefined);

export function useActionTarget(target: string, namespace: string | undefined): ActionTarget {
  const { data: allowed = [] } = useFetched<string[]>(withQuery('/actions', { target, namespace }));
  return { target, namespace, allowed };
}

interface ActionButtonProps extends Omit<AskedAction, 'target' | 'namespace' | 'label'> {
  on: ActionTarget;
  label?: string;
  look?: 'primary' | 'danger' | 'small';
}

export function ActionButton({ on: { allowed, ...object }, look, ...action }: ActionButtonProps) {
  if (!allowed.includes(action.action)) return null;
  const label = action.label ?? actionTexts[action.action].button;
  return (
    <button type="button" class={look} onClick={() => askedAction.next({ ...object, ...action, label })}>
      {label}
    </button>
  );
}

export function OpenDialog() {
  const asked = useSubject(askedAction);
  return asked ? <ActionDialog asked={asked} onClose={() => askedAction.next(undefined)} /> : null;
}
