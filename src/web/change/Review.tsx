/** The review of a plan. Every change, operation and restore is applied from here. */

import { Button, Checkbox, TextInput } from '@mantine/core';
import { keepPreviousData, type UseQueryResult, useQuery } from '@tanstack/react-query';
import { type ReactNode, useRef, useState } from 'react';
import { navigate } from 'wouter/use-browser-location';
import type { Plan } from '../../api/preview.ts';
import { kindsOf } from '../../base/losses.ts';
import type { Loss } from '../../base/lossKinds.ts';
import { formatCount } from '../../base/units.ts';
import { useRequest } from '../api/action.ts';
import { ApiError, at, call, createObject, hasStatus, jobOf, nameTaken, queries } from '../api/client.ts';
import type { MongoDB, ObjectName } from '../api/types.ts';
import { Dialog, FormFailure } from '../ui/FormDialog.tsx';
import { databaseUrl } from '../ui/format.ts';
import { Failure, Loading, Notice, SmallButton } from '../ui/parts.tsx';
import { acceptLossOf, LossList, useAcceptance } from './Losses.tsx';
import { PlanView } from './PlanView.tsx';
import { lastStepTime, saveRun } from './run.ts';
import { isDestructive, needsNewReview } from './steps.ts';

/** The checklist stays open, and is checked again. */
function showProgress(database: ObjectName): void {
  if (location.pathname === '/production') void queries.invalidateQueries();
  else navigate(databaseUrl(database, 'activity'));
}

const isHeldUp = (plan: Plan | undefined): boolean => Boolean(plan?.refusals.length || plan?.waits?.length);

/** Plans a creation or, with a name, a replacement or a patch. The plan follows the state. */
export const usePlan = (
  {
    plural,
    ns,
    name = '',
    method = 'PUT',
  }: { plural: string; ns: string; name?: string; method?: 'PUT' | 'PATCH' },
  document: unknown,
  enabled = true,
  otherChanges: Plan['changes'] = [],
): UseQueryResult<Plan> =>
  useQuery({
    queryKey: [plural, ns, name, 'plan', JSON.stringify(document)],
    queryFn: async () => {
      const route =
        name === ''
          ? 'POST namespaces/{ns}/{plural}'
          : (`${method} namespaces/{ns}/{plural}/{name}` as const);
      const plan = await call(route, {
        params: { plural, ns, name },
        body: document,
        query: { dryRun: 'plan' },
      }).catch((error) => {
        throw error instanceof ApiError && error.code === 'AlreadyExists' ? nameTaken() : error;
      });
      return { ...plan, changes: [...otherChanges, ...plan.changes] };
    },
    enabled,
    gcTime: 0,
    refetchInterval: ({ state: { data, error } }) => error === null && (isHeldUp(data) ? 2000 : 10_000),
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
  /** Asks for a confirmation even if no step deletes anything. */
  readonly losesData?: boolean;
  /** The form that shows refusals at its fields. */
  readonly form?: Element | null;
  readonly apply: (plan: Plan) => Promise<void>;
}

export function Review({
  query,
  namespace,
  name,
  label,
  outdated,
  losesData,
  form = null,
  apply,
}: Props): ReactNode {
  const { data: plan } = query;
  // A confirmation holds only while the plan does nothing that was not confirmed.
  const [typed, setTyped] = useState<{ plan?: Plan; text: string }>({ text: '' });
  const [accepted, setAccepted] = useState<Plan>();
  const [replanned, setReplanned] = useState<Plan>();
  // The plan can change just before a click, so the click accepts only the first one that could be applied.
  const reviewed = useRef<Plan>(undefined);
  const busy = outdated || query.isPlaceholderData;
  if (busy || query.error) reviewed.current = undefined;
  else if (reviewed.current === undefined || isHeldUp(reviewed.current)) reviewed.current = plan;
  const submit = useRequest(async (read: Plan) => {
    const fresh = (await query.refetch({ throwOnError: true })).data!;
    if (!needsNewReview(read, fresh)) return apply(fresh);
    reviewed.current = fresh;
    setReplanned(fresh);
  });
  const { isAccepted, checkboxes } = useAcceptance(plan?.losses);
  if (query.error)
    return (
      <>
        <FormFailure error={query.error} form={form} title="This cannot be applied" />
        {!hasStatus(query.error, 422) && (
          <div>
            <SmallButton onClick={() => query.refetch()}>Plan again</SmallButton>
          </div>
        )}
      </>
    );
  if (plan === undefined) return <Loading />;
  const covers = (confirmed: Plan | undefined): boolean =>
    confirmed !== undefined && !needsNewReview(confirmed, plan);
  const text = covers(typed.plan) ? typed.text : '';
  const kinds = kindsOf(plan.losses ?? []);
  const deletes =
    kinds.some((kind) => kind !== 'protection' && kind !== 'way-back') || plan.steps.some(isDestructive);
  const destructive = deletes || losesData === true || kinds.includes('way-back');
  const blocked = plan.refusals.length > 0;
  return (
    <>
      <div className="stack" data-stale={busy}>
        <PlanView plan={plan} />
      </div>
      <div className="apply stack">
        {covers(replanned) && !submit.isPending && (
          <Notice tone="warn" title="The plan changed since your review">
            Nothing was applied. Review the new steps, then apply again.
          </Notice>
        )}
        <Failure error={submit.error} />
        {blocked && (
          <Checkbox
            label="Apply it anyway; the database stays blocked until this is fixed"
            checked={covers(accepted)}
            onChange={(event) => setAccepted(event.target.checked ? plan : undefined)}
          />
        )}
        {checkboxes}
        {destructive && (
          <TextInput
            label={`Type ${name} to confirm`}
            description={`This plan ${!deletes ? 'can lose' : plan.undoable ? 'replaces' : 'permanently deletes'} data of ${namespace}/${name}.`}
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
            disabled={busy || !isAccepted || (destructive && text !== name) || (blocked && !covers(accepted))}
            onClick={() => submit.mutate(reviewed.current ?? plan)}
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
  readonly losesData?: boolean;
  /** The losses that the choice of its target has. */
  readonly losses?: readonly Loss[] | undefined;
}

export function JobDialog({
  database,
  job: { title, kind, spec, losesData, losses },
  onClose,
  children,
}: {
  database: MongoDB;
  job: Job;
  onClose: () => void;
  children?: ReactNode;
}): ReactNode {
  const { metadata } = database;
  const plural = kind === 'Operation' ? 'operations' : 'restores';
  const [document] = useState(() => jobOf(kind, metadata, spec));
  const [busy] = useState(database.status?.phase === 'Reconciling');
  const query = usePlan({ plural, ns: metadata.namespace }, document);
  const apply = async (plan: Plan): Promise<void> => {
    const after = await lastStepTime(metadata);
    const created = await createObject(plural, metadata.namespace, document, acceptLossOf(plan.losses));
    saveRun(database, { title, plan, after, goal: `${plural}/${created.metadata.name}` });
    onClose();
    showProgress(metadata);
  };
  return (
    <Dialog title={title} onClose={onClose} wide>
      {kind === 'Operation' && busy && (
        <Notice tone="info" title="Another change is in progress">
          The plan includes its remaining steps.
        </Notice>
      )}
      {children}
      <LossList losses={losses} />
      <Review
        query={query}
        namespace={metadata.namespace}
        name={metadata.name}
        label="Apply plan"
        losesData={losesData}
        apply={apply}
      />
    </Dialog>
  );
}

/** The plan of a JSON merge patch of the database. */
export function PatchDialog({
  database: { metadata },
  patch,
  onApplied,
  onClose,
  children,
}: {
  database: MongoDB;
  patch: object;
  onApplied?: () => Promise<void>;
  children?: ReactNode;
  onClose: () => void;
}): ReactNode {
  const { namespace, name } = metadata;
  const title = `Change ${name}`;
  const query = usePlan({ plural: 'mongodb', ns: namespace, name, method: 'PATCH' }, patch);
  const apply = async (plan: Plan): Promise<void> => {
    const after = await lastStepTime(metadata);
    const stored = await call('PATCH namespaces/{ns}/mongodb/{name}', {
      ...at(metadata),
      body: patch,
      query: { acceptLoss: acceptLossOf(plan.losses) },
    });
    saveRun(stored, { title, plan, after, goal: stored.metadata.generation });
    await onApplied?.();
    onClose();
    showProgress(metadata);
  };
  return (
    <Dialog title={title} onClose={onClose} wide>
      <div className="muted">If you keep this database in a file, make the same change there.</div>
      {children}
      <Review query={query} namespace={namespace} name={name} label="Apply plan" apply={apply} />
    </Dialog>
  );
}
