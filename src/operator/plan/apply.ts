/** Whether an object needs to be written, and whether the operator may write it. */
import { hashOf } from './certificates.ts';
import { contains, merge } from './merge.ts';
import {
  controllerOf,
  isDeleting,
  type KubeObject,
  MANAGED_BY_LABEL,
  type Manifest,
  OWNER_LABEL,
} from './objects.ts';
import { failed, type Outcome, pending } from './status.ts';

/** Adds a hash of the content, which reveals removed fields. */
export const stamped = (object: Manifest): Manifest =>
  merge(object, { metadata: { annotations: { 'belay.dev/applied-hash': hashOf(JSON.stringify(object)) } } });

export const specHash = ({ spec }: KubeObject): string => hashOf(JSON.stringify(spec));

/** `accepted` has the hash of the spec that the last apply returned, by UID: a mutating webhook's changes are not drift. */
export function isApplied(
  stored: KubeObject | undefined,
  desired: Manifest,
  accepted: ReadonlyMap<string, string>,
): boolean {
  if (stored === undefined || !contains(stored.metadata, stamped(desired).metadata)) return false;
  return contains(stored.spec, desired.spec) || accepted.get(stored.metadata.uid) === specHash(stored);
}

/** Why the stored object must not be overwritten, if it must not. The operator adopts its own orphans. */
export function ownershipConflict(stored: KubeObject, desired: Manifest): Outcome | undefined {
  const [has, wants] = [controllerOf(stored), controllerOf(desired)];
  const subject = `${stored.kind} ${stored.metadata.name}`;
  const labelled = [MANAGED_BY_LABEL, OWNER_LABEL].every(
    (label) => stored.metadata.labels?.[label] === desired.metadata.labels?.[label],
  );
  if (has !== undefined && (has.kind !== wants?.kind || has.name !== wants.name))
    return failed('NameConflict', `${subject} already exists and belongs to ${has.kind} ${has.name}`);
  if (!labelled)
    return failed('NameConflict', `${subject} already exists and is not managed by the operator`);
  if (isDeleting(stored) || (has !== undefined && has.uid !== wants?.uid))
    return pending('Terminating', `Waiting for the previous ${subject} to be deleted`);
  return undefined;
}
