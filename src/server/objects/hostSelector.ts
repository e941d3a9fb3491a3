import type { Informer } from '../../engine/informer.ts';
import { mapAt } from '../../model/schema/paths.ts';

/** Whether the Host has the labels of spec.placement.hostSelector. The spec may be invalid. */
export const matchesSelector = (informer: Pick<Informer, 'get'>, spec: unknown, name: string): boolean =>
  Object.entries(mapAt(spec, 'placement', 'hostSelector', 'matchLabels')).every(
    ([key, value]) =>
      informer.get({ kind: 'Host', namespace: 'default', name })?.metadata.labels[key] === value,
  );
