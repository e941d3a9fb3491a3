/** The review of a plan. Every change, operation and restore is applied from here. */

import { Button, Checkbox, TextInput } from '@mantine/core';
import { keepPreviousData, type UseQueryResult, useMutation, useQuery } from '@tanstack/react-query';
import { type ReactNode, useState } from 'react';
import { navigate } from 'wouter/use-browser-location';
import type { Plan } from '../../api/preview.ts';
import { formatCount } from '../../base/units.ts';
import { call, createObject, hasStatus, jobOf } from '../api/client.ts';
import type { MongoDB } from '../api/types.ts';
import { Dialog } from '../ui/FormDialog.tsx';
import { databaseUrl } from '../ui/format.ts';
import { Failure, Loading, Notice, SmallButton } from '../ui/parts.tsx';
import { PlanView } from './PlanView.tsx';
import { lastStepTime, saveRun } from './run.ts';
import { isDestructive, needsNewReview } from './steps.ts';

/** Plans a creation or, with a name, a replacement. It is never refreshed, so that it cannot change while it is read. */
export const usePlan = (
  { plural, ns, name = '' }: { plural: string; ns: string; name?: string },
  document: unknown,
  enabled = true,
  otherChanges: Plan['changes'] = [],
): UseQueryResult<Plan> =>
  useQuery({
    queryKey: [plural, ns, name, 'plan', JSON.stringify(document)],
    queryFn: async () => {
      const route = name === '' ? 'POST namespaces/{ns}/{plural}' : 'PUT namespaces/{ns}/{plural}/{name}';
      const plan = await call(route, {
        params: { plural, ns, name },
        body: document,
        query: { dryRun: 'plan' },
      });
      return { ...plan, changes: [...otherChanges, ...plan.changes] };
    },
    enabled,
    gcTime: 0,
    refetchInterval: false,
    refetchOnWindowFocus: false,
    placeholderData: keepPreviousData,
  });

interface Props {
  readonly query: UseQueryResult<Plan>;
  readonly namespace: string;
  readonly name: string;
  readonly label: string;
  /** The plan on screen belongs to an earlier document. */
  readonly outdated?: boolean;
  readonly apply: (plan: Plan) => Promise<void>;
}

export function Review({ query, namespace, name, label, outdated, apply }: Props): ReactNode {
  const { data: plan } = query;
  // A confirmation holds only for the plan for which it was given.
  const [typed, setTyped] = useState<{ plan?: Plan; text: string }>({ text: '' });
  const [accepted, setAccepted] = useState<Plan>();
  const [replanned, setReplanned] = useState<Plan>();
  const submit = useMutation({
    mutationFn: async (reviewed: Plan) => {
      const fresh = (await query.refetch({ throwOnError: true })).data!;
      if (needsNewReview(reviewed, fresh)) setReplanned(fresh);
      else await apply(fresh);
    },
  });
  if (query.error)
    return (
      <>
        <Failure error={query.error} title="This cannot be applied" />
        {!hasStatus(query.error, 422) && (
          <div>
            <SmallButton onClick={() => query.refetch()}>Plan again</SmallButton>
          </div>
        )}
      </>
    );
  if (plan === undefined) return <Loading />;
  const text = typed.plan === plan ? typed.text : '';
  const destructive = (plan.destroys ?? plan.deletes) !== undefined || plan.steps.some(isDestructive);
  const blocked = plan.refusals.length > 0;
  const busy = outdated || query.isFetching;
  return (
    <>
      <div className="stack" data-stale={busy}>
        <PlanView plan={plan} />
      </div>
      <div className="apply stack">
        {replanned === plan && (
          <Notice tone="warn" title="The plan changed since your review">
            Nothing was applied. Review the new steps, then apply again.
          </Notice>
        )}
        <Failure error={submit.error} />
        {blocked && (
          <Checkbox
            label="Apply it anyway; the database stays blocked until this is fixed"
            checked={accepted === plan}
            onChange={(event) => setAccepted(event.target.checked ? plan : undefined)}
          />
        )}
        {destructive && (
          <TextInput
            label={`Type ${name} to confirm`}
            description={`This plan ${plan.undoable ? 'replaces' : 'permanently deletes'} data of ${namespace}/${name}.`}
            autoComplete="off"
            value={text}
            onChange={(event) => setTyped({ plan, text: event.target.value })}
          />
        )}
        <div className="spread">
          <span className="muted small">
            {busy
              ? 'This plan is not current yet.'
              : `${formatCount(plan.steps.length, 'step')}. Nothing has changed yet.`}
          </span>
          <Button
            color={destructive ? 'red.9' : undefined}
            loading={submit.isPending}
            disabled={busy || (destructive && text !== name) || (blocked && accepted !== plan)}
            onClick={() => submit.mutate(plan)}
          >
            {label}
          </Button>
        </div>
      </div>
    </>
  );
}

export interface Job {
  readonly title: string;
  readonly kind: 'Operation' | 'Restore';
  readonly spec: object;
}

export function JobDialog({
  database,
  job: { title, kind, spec },
  onClose,
}: {
  database: MongoDB;
  job: Job;
  onClose: () => void;
}): ReactNode {
  const { metadata } = database;
  const plural = kind === 'Operation' ? 'operations' : 'restores';
  const [document] = useState(() => jobOf(kind, metadata, spec));
  const [busy] = useState(database.status?.phase === 'Reconciling');
  const query = usePlan({ plural, ns: metadata.namespace }, document);
  const apply = async (plan: Plan): Promise<void> => {
    const after = await lastStepTime(metadata);
    const created = await createObject(plural, metadata.namespace, document);
    saveRun(database, { title, plan, after, goal: `${plural}/${created.metadata.name}` });
    onClose();
    navigate(databaseUrl(metadata, 'activity'));
  };
  return (
    <Dialog title={title} onClose={onClose} wide>
      {kind === 'Operation' && busy && (
        <Notice tone="info" title="Another change is in progress">
          The plan includes its remaining steps.
        </Notice>
      )}
      <Review
        query={query}
        namespace={metadata.namespace}
        name={metadata.name}
        label="Apply plan"
        apply={apply}
      />
    </Dialog>
  );
}
