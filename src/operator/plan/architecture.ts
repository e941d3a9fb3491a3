/** Whether the pods of a MongoDB are static: they then download nothing, and run only the binaries of their image. */

import { z } from 'zod';
import type { Problem } from '../../base/error.ts';
import { textAt } from '../../model/schema/paths.ts';
import { changeHash } from './defaults.ts';
import type { Resource } from './shapes.ts';

export const ARCHITECTURE_ANNOTATION = 'mongodb.com/v1.architecture';

const modeSchema = z.enum(['static', 'non-static']);
export type Architecture = z.output<typeof modeSchema>;

const contentsSchema = z.object({
  image: z.string(),
  mongod: z.array(z.string()).readonly(),
  mongos: z.array(z.string()).readonly(),
});
/** The versions of the programs in an image. */
export type ImageContents = z.output<typeof contentsSchema>;

const statusSchema = z.object({
  mode: modeSchema,
  /** The spec with which a release that ignored the annotation deployed the database. */
  deferredFor: z.string().optional(),
  images: z.array(contentsSchema).optional(),
});
export type ArchitectureStatus = z.output<typeof statusSchema>;

/** The value of `status.architecture`. Static pods have another template, so an upgrade of Belay must not switch to them. */
export function architectureOf(
  resource: Resource,
  fallback: Architecture | undefined,
  isBelay: boolean,
): { readonly status: ArchitectureStatus; readonly warnings: readonly string[] } {
  const given = resource.metadata.annotations?.[ARCHITECTURE_ANNOTATION];
  const annotated = modeSchema.safeParse(given?.toLowerCase()).data;
  const wanted = annotated ?? fallback ?? 'non-static';
  const invalid =
    given !== undefined && annotated === undefined
      ? [`${ARCHITECTURE_ANNOTATION}: must be static or non-static; ${wanted} is assumed`]
      : [];
  if (wanted === 'non-static') return { status: { mode: wanted }, warnings: invalid };
  const ignored = (why: string, more: Partial<ArchitectureStatus> = {}) => ({
    status: { mode: 'non-static' as const, ...more },
    warnings: [...invalid, `${ARCHITECTURE_ANNOTATION}: static ${why}`],
  });
  if (!isBelay)
    return ignored('has no effect with Ops Manager: the pods download the MongoDB Agent and MongoDB');
  const recorded = statusSchema.safeParse(resource.status?.['architecture']).data;
  const deferredFor = changeHash(resource);
  const predates = recorded === undefined && resource.status?.projectId !== undefined;
  if (predates || recorded?.deferredFor === deferredFor)
    return ignored(
      'is not in effect, because an earlier release of Belay deployed the pods, and they can download binaries. The next change of the spec makes them static and restarts the members one at a time',
      { deferredFor },
    );
  return {
    status: { mode: wanted, ...(recorded?.images && { images: recorded.images }) },
    warnings: invalid,
  };
}

/** The fields that need pods which install their own binaries. */
export function staticProblems({ spec }: Resource, { mode }: ArchitectureStatus): readonly Problem[] {
  if (mode !== 'static' || textAt(spec, 'maintenance', 'patches') !== 'Automatic') return [];
  const message = `Automatic needs pods that install their own binaries; remove this field and patch by changing the image and spec.version, or set the annotation ${ARCHITECTURE_ANNOTATION} to non-static`;
  return [{ path: 'spec.maintenance.patches', message }];
}
