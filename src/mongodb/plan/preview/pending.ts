/** What is under way as if it had come to its end, so that a plan can be read on from there. */
import type { Millis } from '../../../base/units.ts';
import type { Step } from '../decisions.ts';
import type { ProcessFacts } from '../facts.ts';
import { type MemberView, views } from '../interpret.ts';
import { placeAll } from '../provisioning/placement.ts';
import type { Placement } from '../provisioning/types.ts';
import { pendingOf } from '../state.ts';
import { definitionOf } from '../steps.ts';
import type { Desired, ObservedMember, PendingOperation } from '../types.ts';
import { majorStep, newestRunOf, tellsItsRuns } from '../versions.ts';
import { type Model, withStarted } from './model.ts';
import { recovered } from './recovery.ts';

/**
 * The model when all that is waited for has come: members of sets are well, pending operations of the platform have succeeded, and
 * members that were given their first configuration have started with it. Null: nothing of that can be told.
 */
export function afterWaits(model: Model, now: Millis): Model | null {
  const well = recovered(model.observed, model.state);
  const base = well === null ? model : { ...model, observed: well };
  const come = finished(base, now);
  if (come === null) return null;
  const done = withEnded(come, unproven(model));
  const up = awaited(done).reduce((next, name) => withStarted(next, name), done);
  return well === null && up === model ? null : up;
}

/**
 * Members with a binary of a newer series that is taken back and has not run on their data, as far as is known (S7). What their
 * plan waits for is that it does not run.
 */
const unproven = ({ state, observed, desired }: Model): readonly MemberView[] =>
  views(state, observed).filter((view) => {
    const given = pendingOf(state, view.member.name)?.version ?? view.member.deployedVersion;
    const newest = tellsItsRuns(view) ? newestRunOf(view) : null;
    return (
      given !== null &&
      newest !== null &&
      majorStep(given, desired.version) === 'down' &&
      majorStep(newest, desired.version) === 'same'
    );
  });

function withEnded(model: Model, ended: readonly MemberView[]): Model {
  if (ended.length === 0) return model;
  const process = { kind: 'exited', since: 0, exitCode: null, signal: null, failures: 1, nextStartAt: null };
  const members = model.observed.members.map((m): ObservedMember => {
    const facts = ended.find((view) => view.member.name === m.name)?.facts;
    if (!facts) return m;
    return {
      ...m,
      facts: { ...facts, process: { ...process, message: '' } as ProcessFacts, database: null },
    };
  });
  return { ...model, observed: { ...model.observed, members } };
}

/** Null: there is no place any more for what is being made. */
function finished(model: Model, now: Millis): Model | null {
  const { pending } = model.state;
  const places = placesOf(model, now);
  if (places === null) return null;
  return pending.reduce<Model>((next, one) => {
    const step = stepOf(one, model.desired, places);
    return definitionOf(step).predict(next, step, one.stepId);
  }, model);
}

/** Where imports were sent is not in the record: places as they would be chosen now. */
function placesOf({ state, observed, desired }: Model, now: Millis): ReadonlyMap<string, Placement> | null {
  const sent = new Set(state.pending.filter((p) => p.action === 'import').map((p) => p.member));
  const importing = state.members.filter((m) => sent.has(m.name));
  const free = { ...state, pending: state.pending.filter((p) => !sent.has(p.member)) };
  const scene = { observed, desired, state: free, now, all: views(free, observed) };
  const places = placeAll(scene, importing);
  return places.ok && places.value.size === sent.size ? places.value : null;
}

/** The step that began it, as far as the record has it. */
function stepOf(
  { action, member, version, volumeBytes }: PendingOperation,
  desired: Desired,
  places: ReadonlyMap<string, Placement>,
): Step {
  switch (action) {
    case 'deploy':
    case 'upgrade':
      return { kind: action, member, version: version ?? desired.version };
    case 'growVolume':
      return { kind: action, member, sizeBytes: volumeBytes ?? 0 };
    case 'import':
      return { kind: action, member, placement: places.get(member) as Placement };
    default:
      return { kind: action, member };
  }
}

/** Members that have their first configuration and are not up with it yet. */
const awaited = ({ state, observed }: Model): readonly string[] =>
  views(state, observed)
    .filter((v) => v.member.stage === 'deployed' && v.member.activated !== null && v.database === null)
    .map((v) => v.member.name);
