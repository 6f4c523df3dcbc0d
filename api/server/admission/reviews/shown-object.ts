/**
 * Holds a request's object in the form in which a mutating policy sees it, such as a Task as a Pod. Consecutive
 * policies share one form, because converting back validates the object, and a later mutation may still complete it.
 */
import { copyJson } from '../../../../lib/json.ts';
import { names } from '../../../kinds/names.ts';
import { withApiAccess, withoutApiAccess } from '../../../kinds/pods/api-access.ts';
import { addDefaultTolerations } from '../../../kinds/pods/pod-defaults.ts';
import type { PodSpec } from '../../../kinds/pods/pod-types.ts';
import type { AnyObject } from '../../../meta/object-meta.ts';
import { type AdmissionRequest, admissionRequest } from './admission-request.ts';
import type { Target } from './mutation.ts';
import { type Form, type Subject, takeChanges } from './subject.ts';

export class ShownObject {
  readonly form: Form;
  readonly #subject: Subject;
  readonly #request: AdmissionRequest;
  readonly #original: AnyObject;
  readonly #isNewPod: boolean;
  #object: AnyObject;
  #isChanged = false;

  static async of(
    subject: Subject,
    form: Form,
    objects: { object: AnyObject; old: AnyObject | undefined },
  ): Promise<ShownObject> {
    const request = admissionRequest(subject, form, (await form.convert?.(objects)) ?? objects);
    return new ShownObject(subject, form, { request, original: objects.object });
  }

  constructor(
    subject: Subject,
    form: Form,
    { request, original }: { request: AdmissionRequest; original: AnyObject },
  ) {
    this.form = form;
    this.#subject = subject;
    this.#request = request;
    this.#original = original;
    this.#isNewPod =
      subject.operation === 'CREATE' &&
      form.kind.group === names.Pod.group &&
      form.kind.kind === names.Pod.kind;
    this.#object = this.#isNewPod ? this.#asAdmitted(request.object!) : request.object!;
  }

  get request(): AdmissionRequest {
    return { ...this.#request, object: this.#object };
  }

  get target(): Target {
    return { form: this.form, object: this.#object, old: this.#request.oldObject ?? undefined };
  }

  update(object: AnyObject): void {
    if (object === this.#object) return;
    this.#isChanged = true;
    this.#object = this.#isNewPod ? withTolerations(object) : object;
  }

  /** Returns the object in the form of the request. It is the original itself if nothing has changed. */
  async result(): Promise<AnyObject> {
    if (!this.#isChanged) return this.#original;
    const changed = copyJson(this.#object);
    if (this.#isNewPod && changed.spec) changed.spec = withoutApiAccess(changed.spec);
    return takeChanges(this.form, changed, this.#original);
  }

  /**
   * Kubernetes gives a Pod its token volume and default tolerations before policies run, so JSON patches append to
   * these lists without creating them. Gantry adds both later, and gives no default tolerations to a Task.
   */
  #asAdmitted(pod: AnyObject): AnyObject {
    const spec = { ...withApiAccess(withoutApiAccess(pod.spec ?? {})) };
    if (this.form === this.#subject.forms[0]) addDefaultTolerations(spec as PodSpec);
    return withTolerations({ ...pod, spec });
  }
}

function withTolerations(pod: AnyObject): AnyObject {
  return { ...pod, spec: { tolerations: [], ...pod.spec } };
}
