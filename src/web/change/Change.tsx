/** The editor beside the plan of what it contains. */

import { SegmentedControl } from '@mantine/core';
import { useDebouncedValue } from '@mantine/hooks';
import { type ReactNode, useEffect, useMemo, useState } from 'react';
import { navigate } from 'wouter/use-browser-location';
import { stringify } from 'yaml';
import { urlOf } from '../../api/client.ts';
import type { Plan } from '../../api/preview.ts';
import { equalValues } from '../../base/equal.ts';
import { formatPoint, pointOf } from '../../base/oplogPosition.ts';
import { parseDocuments } from '../../model/input/yaml.ts';
import { isBackupsOnlySpec } from '../../model/kinds/backupsOnly.ts';
import { isWatched } from '../../model/kinds/watch.ts';
import { DEFAULT_SERIES } from '../../model/mongodb/series.ts';
import { editable, sameDocument } from '../../model/schema/editable.ts';
import { mapAt, textAt } from '../../model/schema/paths.ts';
import {
  ApiError,
  at,
  call,
  createObject,
  documentOf,
  hasStatus,
  mayHaveArrived,
  queries,
} from '../api/client.ts';
import { useCan, useIdentity } from '../api/session.ts';
import type { MongoDB } from '../api/types.ts';
import { saveDraft, useDraft } from '../ui/drafts.ts';
import { databaseUrl } from '../ui/format.ts';
import { Card, Empty, Notice, PageHeader, SmallButton } from '../ui/parts.tsx';
import { Conflict } from './Conflict.tsx';
import { metadataChanges, rebase, withFields } from './draft.ts';
import { acceptLossOf } from './Losses.tsx';
import { Review, usePlan } from './Review.tsx';
import { lastStepTime, saveRun } from './run.ts';
import { SpecForm } from './SpecForm.tsx';
import { type Marker, YamlEditor } from './YamlEditor.tsx';

export function NewDatabase(): ReactNode {
  const { grants, role } = useIdentity();
  const namespace = useCan('operator', 'default')
    ? 'default'
    : (Object.keys(grants).find((key) => grants[key] !== 'viewer') ?? '');
  const clone: object | undefined = history.state?.clone;
  const point = pointOf(mapAt(clone, 'spec', 'dataSource'));
  const blank = documentOf(
    'MongoDB',
    { name: '', namespace },
    { type: 'ReplicaSet', version: DEFAULT_SERIES, members: 3, resources: { memory: '2Gi' } },
  );
  return (
    <>
      <PageHeader title={clone ? 'Clone a database' : 'New database'}>
        {clone
          ? `From backup ${textAt(clone, 'spec', 'dataSource', 'backup')}${point ? `, replayed to ${formatPoint(point)}` : ''}.`
          : 'TLS and authentication are on by default.'}
      </PageHeader>
      {role === 'viewer' ? (
        <Empty title="Creating a database needs the operator role" />
      ) : (
        <Change initial={clone ?? blank} />
      )}
    </>
  );
}

const cache = (database: MongoDB): unknown =>
  queries.setQueryData([urlOf('GET namespaces/{ns}/mongodb/{name}', at(database.metadata))], database);

/** Returns null if the document has changed. Status updates also change the resourceVersion, and are retried. */
async function replace(base: MongoDB, document: unknown, plan: Plan, attempts = 5): Promise<MongoDB | null> {
  const current = await call('GET namespaces/{ns}/mongodb/{name}', at(base.metadata));
  cache(current);
  if (!sameDocument(base, current)) return null;
  try {
    return await call('PUT namespaces/{ns}/mongodb/{name}', {
      ...at(base.metadata),
      body: document,
      query: { acceptLoss: acceptLossOf(plan.losses) },
      headers: { 'if-match': current.metadata.resourceVersion },
    });
  } catch (error) {
    if (attempts > 1 && hasStatus(error, 412)) return replace(base, document, plan, attempts - 1);
    if (!mayHaveArrived(error)) throw error;
    const after = await call('GET namespaces/{ns}/mongodb/{name}', at(base.metadata)).catch(() => base);
    if (sameDocument(base, after)) throw error;
    cache(after);
    return null;
  }
}

function externalVerb(document: unknown): string | undefined {
  if (textAt(document, 'spec', 'watch', 'secretRef', 'name') !== undefined) return 'Watch';
  if (isBackupsOnlySpec(mapAt(document, 'spec'))) return 'Back up';
  if (textAt(document, 'spec', 'migration', 'secretRef', 'name') !== undefined) return 'Migrate';
  return textAt(document, 'spec', 'adoption', 'keyFileSecretRef', 'name') === undefined ? undefined : 'Adopt';
}

function parse(text: string) {
  const {
    documents: [document, second],
    problems,
  } = parseDocuments(text, '');
  const syntax: readonly Marker[] = second
    ? [{ position: second.locate(''), message: 'only one document can be edited here' }]
    : problems;
  return { document: syntax.length === 0 ? document : undefined, syntax };
}

interface Draft {
  readonly base?: MongoDB;
  readonly text: string;
}

/** `live` is absent for a new database. `proposal` is a first edit of it. */
export function Change({
  initial,
  live,
  proposal,
  onApplied,
}: {
  initial: object;
  live?: MongoDB;
  proposal?: object;
  onApplied?: () => void;
}): ReactNode {
  const draftKey = `${live?.metadata.uid ?? stringify(initial)} ${JSON.stringify(proposal)}`;
  const clean = { base: live, text: stringify(initial) };
  const [draft, setDraft] = useDraft<Draft>(draftKey, proposal && { base: live, text: stringify(proposal) });
  const { base, text } = draft ?? clean;
  const setText = (next: string): void => setDraft(next === clean.text ? undefined : { base, text: next });
  useEffect(() => {
    if (draft === undefined) return;
    const warn = (event: Event): void => event.preventDefault();
    addEventListener('beforeunload', warn);
    return () => removeEventListener('beforeunload', warn);
  }, [draft]);

  // The form has no fields for external members.
  const [mode, setMode] = useState(
    (live ? isWatched(live) || isBackupsOnlySpec(live.spec) : externalVerb(initial)) ? 'YAML' : 'Form',
  );
  const [editor, setEditor] = useState<HTMLElement | null>(null);
  const [settledText] = useDebouncedValue(text, 400);
  const typed = useMemo(() => parse(text).document?.value, [text]);
  const { document, syntax } = useMemo(() => parse(settledText), [settledText]);
  const name = base?.metadata.name ?? textAt(document?.value, 'metadata', 'name');
  const ns = base?.metadata.namespace ?? (textAt(document?.value, 'metadata', 'namespace') || 'default');
  const wanted =
    document !== undefined &&
    (base ? draft !== undefined && !equalValues(document.value, editable(base)) : name !== '');
  const conflict = base !== undefined && live !== undefined && !sameDocument(base, live);
  const plan = usePlan(
    { plural: 'mongodb', ns, name: base?.metadata.name },
    document?.value,
    wanted && !conflict,
    base && metadataChanges(editable(base), document?.value),
  );
  const problems = wanted && plan.error instanceof ApiError ? plan.error.problems : undefined;
  const markers = useMemo(
    () =>
      (document &&
        problems?.map((each) => ({
          position: document.locate(each.path),
          message: `${each.path} ${each.message}`,
        }))) ??
      syntax,
    [document, problems, syntax],
  );

  const verb = base && !proposal ? undefined : externalVerb(document?.value);
  const apply = async (reviewed: Plan): Promise<void> => {
    const after = base ? await lastStepTime(base.metadata) : 0;
    const stored = await (base
      ? replace(base, document?.value, reviewed)
      : (createObject('mongodb', ns, document?.value, acceptLossOf(reviewed.losses)) as Promise<MongoDB>));
    if (stored === null) return;
    saveDraft(draftKey, undefined);
    onApplied?.();
    cache(stored);
    saveRun(stored, {
      title: `${verb ?? (base ? 'Change' : 'Create')} ${name}`,
      plan: reviewed,
      after,
      goal: stored.metadata.generation,
    });
    navigate(databaseUrl(stored.metadata, 'activity'));
  };

  const review = (): ReactNode => {
    if (syntax.length > 0)
      return (
        <Notice tone="bad" title="The YAML is not valid">
          {syntax.map(({ position, message }) => (
            <div key={position.line + message}>
              Line {position.line}: {message}
            </div>
          ))}
        </Notice>
      );
    if (conflict) {
      const merge = (): void =>
        setDraft({ base: live, text: stringify(rebase(editable(base), typed, editable(live))) });
      return <Conflict live={live} edited={typed} onMerge={merge} onDiscard={() => setDraft(undefined)} />;
    }
    if (!wanted)
      return (
        <Empty title={base ? 'No changes yet' : 'Name the database to see its plan'}>
          As you edit, Belay lists every step it would take and its effect on availability.
        </Empty>
      );
    const lacksBackups = !base && !verb && textAt(document?.value, 'spec', 'backup', 'storage') === undefined;
    return (
      <>
        {lacksBackups && (
          <Notice tone="warn" title="Not protected">
            This database will have no backups. To get them, choose a storage and a recovery window.
          </Notice>
        )}
        <Review
          query={plan}
          namespace={ns}
          form={mode === 'Form' ? editor : null}
          name={name ?? ''}
          label={base || verb ? 'Apply plan' : 'Create database'}
          outdated={text !== settledText}
          apply={apply}
        />
      </>
    );
  };

  return (
    <div className="split" ref={setEditor}>
      <Card
        title="Configuration"
        actions={
          <>
            {draft && <SmallButton onClick={() => setDraft(undefined)}>Discard edits</SmallButton>}
            <SegmentedControl
              size="xs"
              aria-label="Editor"
              data={['Form', 'YAML']}
              value={mode}
              onChange={setMode}
            />
          </>
        }
      >
        {mode === 'YAML' ? (
          <YamlEditor text={text} markers={markers} onChange={setText} />
        ) : typed === undefined ? (
          <Empty title="Correct the YAML to use the form" />
        ) : (
          <SpecForm
            document={typed}
            isNew={base === undefined}
            problems={problems ?? []}
            set={(fields) => setText(withFields(text, fields))}
          />
        )}
      </Card>
      <Card title="Plan">{review()}</Card>
    </div>
  );
}
