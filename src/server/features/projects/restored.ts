/**
 * A restored project may have an outdated automation config, so its database is paused. The config is shown with the
 * mark `belay.restored`. The operator's own config lacks it, so the operator publishes that, which ends the pause.
 */
import { type Millis, SECOND } from '../../../base/units.ts';
import { type Loose, mapAt } from '../../../model/schema/paths.ts';
import type { Goal, Project, ProjectSpec } from './projects.ts';

/** Clients may have cached a version from after the copy was made. Versions grow more slowly than the clock. */
export function restoredProject(
  { status: _, goal, ...spec }: Project,
  copiedAt: Millis,
  now: Millis,
): ProjectSpec {
  const version = Math.max(goal.version + 1, Math.floor(now / SECOND));
  const restored = { version: goal.restored?.version ?? goal.version, copiedAt };
  return { ...spec, goal: { ...goal, version, restored } };
}

export const withRestoredMark = <T extends { readonly config: Loose }>(published: T, goal: Goal): T =>
  goal.restored === undefined
    ? published
    : {
        ...published,
        config: { ...published.config, belay: { ...mapAt(published.config, 'belay'), restored: true } },
      };
