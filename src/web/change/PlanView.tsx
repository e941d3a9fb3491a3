import { Group, Loader } from '@mantine/core';
import type { ReactNode } from 'react';
import { stringify } from 'yaml';
import type { Plan, PlanStep, VotesRow } from '../../api/preview.ts';
import { formatBytes, formatDuration } from '../../base/units.ts';
import { words } from '../ui/format.ts';
import { Notice, Pill, Stat } from '../ui/parts.tsx';
import { LossList } from './Losses.tsx';
import { isDestructive, isDisruptive, isRestart, type StepProgress, stepTitle } from './steps.ts';

export const PlanView = ({ plan }: { plan: Plan }): ReactNode => (
  <>
    <Changes plan={plan} />
    {plan.destroys ? (
      <Notice
        tone={plan.undoable ? 'warn' : 'bad'}
        title={plan.undoable ? 'Data is replaced' : 'Data is destroyed'}
      >
        This {plan.undoable ? 'replaces' : 'destroys'} {plan.destroys}.
      </Notice>
    ) : (
      plan.steps.length > 0 && <Impact steps={plan.steps} />
    )}
    <LossList losses={plan.losses?.filter(({ description }) => description !== plan.destroys)} />
    {plan.refusals.map(({ by, detail, fix }) => (
      <Notice key={detail} tone="bad" title={`Blocked: ${words(by)}`}>
        {detail}
        <div>Fix: {fix}</div>
      </Notice>
    ))}
    {plan.waits !== undefined && plan.waits.length > 0 && (
      <Notice tone="info" title="This plan has to wait">
        {plan.waits.map(({ detail }) => (
          <div key={detail}>{detail}</div>
        ))}
      </Notice>
    )}
    {plan.warnings.length > 0 && (
      <Notice tone="warn" title="Before you apply">
        {plan.warnings.map(({ path, message }) => (
          <div key={path + message}>
            <code>{path}</code> {message}
          </div>
        ))}
      </Notice>
    )}
    {plan.rehearsal && (
      <Notice tone={plan.rehearsal.regressions ? 'warn' : 'info'} title="Rehearsal">
        {plan.rehearsal.message} See the Rehearsals tab, or run <code>{plan.rehearsal.command}</code>.
      </Notice>
    )}
    {plan.compaction && (
      <Notice tone="info" title="Unused space">
        {plan.compaction.collections.map(({ namespace, bytes, reusableBytes }) => (
          <div key={namespace}>
            <code>{namespace}</code> {formatBytes(reusableBytes)} of {formatBytes(bytes)}
          </div>
        ))}
        {plan.compaction.message}
      </Notice>
    )}
    <Steps steps={plan.steps} />
    {!plan.converges && (
      <div className="muted">This plan is incomplete. Further steps are planned when Belay can continue.</div>
    )}
    {plan.converges && plan.steps.length === 0 && (
      <div className="muted">No member is restarted or reconfigured.</div>
    )}
  </>
);

const shown = (value: unknown): string =>
  value === null ? 'not set' : typeof value === 'string' ? value : stringify(value).trimEnd();

export const Changes = ({ plan }: { plan: Plan }): ReactNode =>
  plan.changes.length > 0 && (
    <ul className="changes" aria-label="Changed fields">
      {plan.changes.map(({ path, from, to }) => (
        <li key={path}>
          <span>{path}</span>
          <span>
            <del data-tone={from === null ? 'neutral' : 'bad'}>{shown(from)}</del> →{' '}
            <ins data-tone="good">{shown(to)}</ins>
          </span>
        </li>
      ))}
    </ul>
  );

function Impact({ steps }: { steps: readonly PlanStep[] }): ReactNode {
  const count = (kind: string): number =>
    steps.flatMap(({ verb, targets }) => (verb === kind ? targets : [])).length;
  const quorums = steps.flatMap(({ votes }) => votes?.after ?? []);
  const outage =
    quorums.some(({ healthyVoters, needed }) => healthyVoters < needed) ||
    steps.some(({ reason }) => reason === 'Suspending');
  const millis = steps.reduce((sum, { expected }) => sum + (expected?.millis ?? 0), 0);
  const partial = steps.some(({ expected }) => expected === null) || !steps.some(({ expected }) => expected);
  return (
    <div className="stats">
      {outage ? (
        <Stat label="Downtime" tone="bad">
          Yes
        </Stat>
      ) : quorums.length > 0 ? (
        <Stat label="Majority" tone="good">
          Kept
        </Stat>
      ) : (
        <Stat label="Steps">{steps.length}</Stat>
      )}
      <Stat label="Restarts">{steps.filter(isRestart).flatMap(({ targets }) => targets).length}</Stat>
      <Stat label="Elections">{count('stepDown') + count('switchover')}</Stat>
      {count('deleteVolume') > 0 && (
        <Stat label="Volumes deleted" tone="bad">
          {count('deleteVolume')}
        </Stat>
      )}
      <Stat label="Estimated time">
        {millis < 1000 && partial
          ? 'No history'
          : `${partial ? 'over' : 'about'} ${formatDuration(Math.max(1000, millis))}`}
      </Stat>
    </div>
  );
}

export const Votes = ({
  voters,
  healthyVoters,
  needed,
  state = 'up',
}: VotesRow & { state?: 'up' | 'healthy' }): ReactNode => (
  <span className="votes small" data-tone={healthyVoters < needed ? 'bad' : 'good'}>
    {[...Array(voters).keys()].map((vote) => (
      <i key={vote} data-up={vote < healthyVoters} />
    ))}
    <span className="muted">
      {healthyVoters} of {voters} voters {state}, majority {needed}
    </span>
  </span>
);

const MARKS: Readonly<Record<string, ReactNode>> = {
  done: '✓',
  failed: '!',
  skipped: '–',
  running: <Loader size={14} color="var(--info)" />,
};

/** The title of a restart already states its impact. */
const showsImpact = (step: PlanStep): boolean =>
  isDisruptive(step) && !(step.verb === 'reload' && isRestart(step));

export const Steps = ({
  steps,
  progress,
}: {
  steps: readonly PlanStep[];
  progress?: readonly StepProgress[];
}): ReactNode => (
  <ol className="steps" aria-label="Steps">
    {steps.map((step, index) => {
      const { state = 'pending', millis, message } = progress?.[index] ?? {};
      // A database is Ready without waiting for its backup steps.
      const skipped = step.reason === 'Backup' ? 'in the background' : 'not needed';
      const expected = state !== 'done' && step.expected && `~${formatDuration(step.expected.millis)}`;
      return (
        <li key={step.number} data-state={state}>
          <span className="mark" role="img" aria-label={state}>
            {MARKS[state] ?? step.number}
          </span>
          <div>
            <strong>{stepTitle(step.verb)}</strong>{' '}
            <code>{step.targets.filter((target) => target !== 'cluster').join(', ')}</code>
            <div className="muted small">{step.detail}</div>
            {state !== 'done' && state !== 'skipped' && (showsImpact(step) || step.votes) && (
              <Group gap="4px 12px" mt={4}>
                {showsImpact(step) && <Pill tone={isDestructive(step) ? 'bad' : 'warn'}>{step.impact}</Pill>}
                {step.votes && <Votes {...step.votes.after} />}
              </Group>
            )}
            {message && (
              <Notice tone="bad" title="The last attempt failed">
                {message}
              </Notice>
            )}
          </div>
          <span className="muted small nowrap">
            {state === 'skipped' ? skipped : millis === undefined ? expected : formatDuration(millis)}
          </span>
        </li>
      );
    })}
  </ol>
);
