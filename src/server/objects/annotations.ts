/** Annotations under `belay.dev/` belong to the server: a document cannot set or remove them. */

import type { StoredObject } from '../../engine/store.ts';
import {
  type BelayObject,
  KEPT_FIELDS_ANNOTATION,
  ORIGIN_ANNOTATION,
  type Warning,
} from '../../model/index.ts';
import { FIND_EARLIER_DATA_ANNOTATION } from '../../model/kinds/storageSource.ts';
import {
  APPROVAL_ANNOTATION,
  KEPT_ANNOTATION,
  LEFT_ANNOTATION,
  WARNINGS_ANNOTATION,
} from '../../mongodb/effects/core/names.ts';
import { RESULT_ANNOTATIONS } from '../../store/schema7/taskResults.ts';

const OWN_PREFIX = 'belay.dev/';

/** Set by converters and by `belay up`, and accepted as input so that exported objects can be applied. */
const CONVERTED: ReadonlySet<string> = new Set([
  ORIGIN_ANNOTATION,
  KEPT_FIELDS_ANNOTATION,
  FIND_EARLIER_DATA_ANNOTATION,
]);
/** Recomputed on every apply. */
const COMPUTED: ReadonlySet<string> = new Set([WARNINGS_ANNOTATION, KEPT_ANNOTATION, LEFT_ANNOTATION]);
/** The annotations that the server changes by itself. An outdated value of one in an exported object causes no warning. */
const REPORTED: ReadonlySet<string> = new Set([APPROVAL_ANNOTATION, ...RESULT_ANNOTATIONS]);

type Annotations = Readonly<Record<string, string>>;

/** The annotations to store, and the warnings with one added per ignored annotation. */
export function annotationsOf(
  object: BelayObject,
  found: readonly Warning[],
  current: StoredObject | null,
): { readonly annotations: Annotations; readonly warnings: readonly Warning[] } {
  const given = Object.entries(object.metadata.annotations);
  const stored = Object.entries(current?.metadata.annotations ?? {});
  const before = Object.fromEntries(stored);
  const left = given.filter(
    ([name, value]) => isOurs(name) && !COMPUTED.has(name) && !REPORTED.has(name) && before[name] !== value,
  );
  const kept = [
    ...found.filter((warning) => warning.once !== true),
    ...left.map(([name]) => ({
      path: `metadata.annotations.${name}`,
      message: `is ignored: annotations under ${OWN_PREFIX} are reserved`,
    })),
  ];
  const suspended = object.kind === 'MongoDB' && object.spec.suspend;
  return {
    warnings: [
      ...found.filter((warning) => warning.once === true).map(({ path, message }) => ({ path, message })),
      ...kept,
    ],
    annotations: Object.fromEntries([
      ...stored.filter(([name]) => name.startsWith(OWN_PREFIX) && !COMPUTED.has(name)),
      ...given.filter(([name]) => !isOurs(name)),
      ...stored.filter(([name]) => name === KEPT_ANNOTATION && suspended),
      ...(kept.length === 0 ? [] : [[WARNINGS_ANNOTATION, JSON.stringify(kept.map(sentence))]]),
    ]) as Annotations,
  };
}

const isOurs = (name: string): boolean => name.startsWith(OWN_PREFIX) && !CONVERTED.has(name);
const sentence = (warning: Warning): string => `${warning.path}: ${warning.message}`;
