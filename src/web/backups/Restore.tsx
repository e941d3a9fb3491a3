/** The guided restore: what to restore, to when, and where. It ends in the review of a plan. */

import { Button, Checkbox, Group, NativeSelect, Radio, Textarea, TextInput } from '@mantine/core';
import { type ReactNode, useEffect, useState } from 'react';
import { Link } from 'wouter';
import { navigate } from 'wouter/use-browser-location';
import type { Chosen } from '../../api/latestTarget.ts';
import type { Loss } from '../../base/lossKinds.ts';
import { formatList, type Millis } from '../../base/units.ts';
import { selectorsOf } from '../../model/display/destructiveWrites.ts';
import { isBackupsOnlySpec } from '../../model/kinds/backupsOnly.ts';
import { databaseOf, sameDatabase } from '../../model/kinds/restoreNames.ts';
import { hasOplog, reachOf } from '../../mongodb/plan/protection/backup/catalog/selection.ts';
import { documentOf, useRelated } from '../api/client.ts';
import { type Job, JobDialog } from '../change/Review.tsx';
import { type DatabaseProps, useRights } from '../database/rights.ts';
import { databaseUrl, utc } from '../ui/format.ts';
import { Card, Empty, Loaded, Notice } from '../ui/parts.tsx';
import { DamageCheck } from './DamageCheck.tsx';
import { NameInput } from './NameInput.tsx';
import { RecoveryTimeline } from './RecoveryTimeline.tsx';
import { ReviewButton } from './ReviewButton.tsx';
import {
  atTime,
  cloneSpecOf,
  isRowOf,
  isSnapshot,
  type Point,
  pointsOf,
  type Source,
  sourceOf,
} from './restoreChoice.ts';
import {
  type Answers,
  addressOf,
  answersIn,
  type Form,
  linesOf,
  type Moment,
  namespacesOf,
  restoredName,
  selecting,
} from './restoreForm.ts';
import { useWriteSearch, WriteSearch } from './WriteSearch.tsx';

type Props = DatabaseProps & { readonly points: readonly Point[] };

interface StepProps extends DatabaseProps {
  readonly form: Form;
  readonly set: (fields: Partial<Form>) => void;
}

function restoredNameHelp(form: Form, name: string): string {
  if (form.what === 'collection') return `A new collection in ${name}. No existing collection is changed.`;
  const [first, ...others] = new Set(namespacesOf(form).map(databaseOf));
  const oldNames = others.length > 0 ? '*.*' : sameDatabase(first || 'shop');
  return `New collections in ${name}; * stands for the old name. No existing collection is changed. MongoDB cannot rename a database, so enter ${oldNames} to get the old names back while they are free.`;
}

const cloneName = (form: Form, source: string): string => form.cloneName || `${source}-clone`;

export function Restore({ database }: DatabaseProps): ReactNode {
  const backups = useRelated(database.metadata, 'Backup');
  const { operate } = useRights(database);
  const back = <Link href={databaseUrl(database.metadata, 'backups')}>Open the backups</Link>;
  if (!operate) return <Empty title="Restoring needs the operator role" actions={back} />;
  return (
    <Loaded query={backups}>
      {({ items }) => {
        const points = pointsOf(database, items);
        if (points.length === 0) return <Empty title="There is no backup to restore" actions={back} />;
        return <Flow database={database} points={points} />;
      }}
    </Loaded>
  );
}

/** Begins with the answers in the address, and keeps them there. */
function useAnswers({ database }: DatabaseProps): readonly [Answers, (fields: Partial<Answers>) => void] {
  const { edit } = useRights(database);
  const [answers, setAnswers] = useState(
    (): Answers => ({
      ...answersIn(location),
      ...(!edit && { where: 'inPlace' }),
    }),
  );
  useEffect(() => {
    const address = addressOf(answers);
    const isOpen = location.pathname === databaseUrl(database.metadata, 'restore');
    try {
      if (isOpen && address !== location.search + location.hash) history.replaceState(null, '', address);
    } catch {
      // Browsers limit how often the address changes. The next render tries again.
    }
  });
  return [answers, (fields) => setAnswers((current) => ({ ...current, ...fields }))];
}

function Flow({ database, points }: Props): ReactNode {
  const [form, set] = useAnswers({ database });
  const { moment } = form;
  const search = useWriteSearch(database, form.searched, (searched) => set({ searched }));
  const namesBefore = (chosen: Moment): readonly string[] => {
    const row = search.rows.find((each) => chosen.kind === 'write' && isRowOf(chosen.write, each));
    return row ? selectorsOf(row) : [];
  };
  /** A row supplies its names, unless the user has chosen others. */
  const choose = (chosen: Moment): void => {
    const names = namesBefore(chosen);
    const hasOwnNames = form.names !== '' && form.names !== namesBefore(moment).join('\n');
    set({ moment: chosen, ...(names.length > 0 && !hasOwnNames && selecting(form, names)) });
  };
  const selection = form.what === 'database' ? undefined : namespacesOf(form);
  // Only a snapshot restores single collections.
  const source = sourceOf(database, selection ? points.filter(isSnapshot) : points, moment);
  const needsSnapshot = !source.ok && sourceOf(database, points, moment).ok;
  const oplogEnd = Math.max(0, ...points.filter((each) => isSnapshot(each) && hasOplog(each)).map(reachOf));
  const isChoosing = moment.kind === 'write' && moment.write === undefined;
  return (
    <>
      <What
        database={database}
        form={form}
        set={set}
        hasSnapshots={points.some(isSnapshot)}
        found={search.rows.flatMap(selectorsOf)}
      />
      <When database={database} points={points} moment={moment} choose={choose} oplogEnd={oplogEnd}>
        {moment.kind === 'write' && (
          <WriteSearch
            database={database}
            search={search}
            end={oplogEnd}
            chosen={moment.write}
            choose={choose}
            selection={selection}
            addNames={(names) => set(selecting(form, [...namespacesOf(form), ...names]))}
          />
        )}
        {!source.ok && !isChoosing && (
          <Notice tone="warn" title="Choose a moment that can be restored">
            {needsSnapshot
              ? 'Collections can only be restored from a snapshot, and none has this moment.'
              : source.error}
          </Notice>
        )}
        {source.ok && oplogEnd > 0 && selection?.length !== 0 && (
          <DamageCheck
            search={search}
            source={source.value}
            selection={selection}
            isSearchShown={moment.kind === 'write'}
            choose={(earlier) => set({ moment: earlier })}
          />
        )}
        <RecoveryTimeline
          database={database}
          points={points}
          writes={search.report && search.rows}
          cursor={source.ok ? source.value.at : undefined}
          choose={choose}
        />
      </When>
      <Card title="3. Where?">
        {selection ? (
          <WhereCollections database={database} form={form} set={set} />
        ) : (
          <WhereDatabase database={database} form={form} set={set} />
        )}
      </Card>
      <Finish database={database} points={points} form={form} source={source.ok ? source.value : undefined} />
    </>
  );
}

interface NamesProps extends StepProps {
  /** The names that the search has found. */
  readonly found: readonly string[];
}

function SeveralNames({ database, form, set, found }: NamesProps): ReactNode {
  const [name, setName] = useState('');
  const add = (): void => {
    set(selecting(form, [...linesOf(form.names), ...linesOf(name)]));
    setName('');
  };
  return (
    <>
      <Textarea
        label="Names"
        description="One on each line: a collection such as shop.orders, or shop.* for all collections and views of shop."
        maw={420}
        rows={3}
        resize="vertical"
        value={form.names}
        onChange={({ target }) => set({ names: target.value })}
      />
      <Group gap="xs" align="end" maw={420}>
        <NameInput
          label="Look up a name"
          flex={1}
          database={database}
          found={found}
          allowsDatabases
          value={name}
          onChange={({ target }) => setName(target.value)}
        />
        <Button variant="default" disabled={name.trim() === ''} onClick={add}>
          Add
        </Button>
      </Group>
    </>
  );
}

const What = ({
  database,
  form,
  set,
  found,
  hasSnapshots,
}: NamesProps & { hasSnapshots: boolean }): ReactNode => (
  <Card title="1. What do you want to restore?">
    <div className="choices">
      <Radio
        name="what"
        label="The whole database"
        description="Every collection, index and user."
        checked={form.what === 'database'}
        onChange={() => set({ what: 'database' })}
      />
      <Radio
        name="what"
        label="One collection"
        description={
          hasSnapshots
            ? 'It comes back under a new name or in place, without a restart.'
            : 'This needs a snapshot, and there is none.'
        }
        disabled={!hasSnapshots}
        checked={form.what === 'collection'}
        onChange={() => set({ what: 'collection' })}
      />
      <Radio
        name="what"
        label="Several collections, or one tenant"
        description={
          hasSnapshots
            ? 'They come back together, under new names or in place, without a restart.'
            : 'This needs a snapshot, and there is none.'
        }
        disabled={!hasSnapshots}
        checked={form.what === 'several'}
        onChange={() => set({ what: 'several' })}
      />
    </div>
    {form.what === 'several' && <SeveralNames database={database} form={form} set={set} found={found} />}
    {form.what === 'collection' && (
      <NameInput
        label="Collection"
        description="With its database, such as shop.orders."
        maw={420}
        database={database}
        found={found}
        allowsDatabases={false}
        value={form.names.split('\n')[0] ?? ''}
        onChange={({ target }) => set({ names: target.value })}
      />
    )}
  </Card>
);

function When({
  database,
  points,
  moment,
  choose,
  oplogEnd,
  children,
}: Props & {
  moment: Moment;
  choose: (moment: Moment) => void;
  oplogEnd: Millis;
  children: ReactNode;
}): ReactNode {
  const rangeEnd = database.status?.backup?.restorable.at(-1)?.to;
  return (
    <Card title="2. To when?">
      <div className="choices">
        <Radio
          name="when"
          label="The latest data"
          description="Every write that has been saved. Running members first upload their newest writes."
          checked={moment.kind === 'latest'}
          onChange={() => choose({ kind: 'latest' })}
        />
        <Radio
          name="when"
          label="A point in time"
          description={
            rangeEnd ? 'Any second in the green range.' : 'This needs saved oplog, and there is none yet.'
          }
          disabled={rangeEnd === undefined}
          checked={moment.kind === 'time'}
          onChange={() => choose(atTime(rangeEnd ?? 0))}
        />
        <Radio
          name="when"
          label="A backup"
          description="The data as it was when the backup was taken."
          checked={moment.kind === 'backup'}
          onChange={() => choose({ kind: 'backup', backup: points[0]?.name ?? '' })}
        />
        <Radio
          name="when"
          label="Just before a mistake"
          description={
            oplogEnd > 0
              ? 'Belay finds drops and mass deletes or updates.'
              : 'This needs a snapshot with saved oplog.'
          }
          disabled={oplogEnd === 0}
          checked={moment.kind === 'write'}
          onChange={() => choose({ kind: 'write' })}
        />
      </div>
      {moment.kind === 'time' && (
        <TextInput
          label="Time (UTC)"
          description="Writes from this second on are left out."
          type="datetime-local"
          step={1}
          maw={420}
          value={moment.time}
          onChange={({ target }) => choose({ kind: 'time', time: target.value })}
        />
      )}
      {moment.kind === 'backup' && (
        <NativeSelect
          label="Backup"
          maw={620}
          value={moment.backup}
          data={[
            ...(points.some(({ name }) => name === moment.backup) ? [] : [moment.backup]),
            ...points.map(({ name, type, at }) => ({
              value: name,
              label: `${utc(at)} UTC: ${name} (${type})`,
            })),
          ]}
          onChange={({ target }) => choose({ kind: 'backup', backup: target.value })}
        />
      )}
      {children}
    </Card>
  );
}

const KeepData = ({ form, set }: Omit<StepProps, 'database'>): ReactNode => (
  <Checkbox
    label="Keep the current data"
    description="Without it, the restore cannot be undone, or rolled back if it fails."
    checked={form.keepsData}
    onChange={({ target }) => set({ keepsData: target.checked })}
  />
);

function WhereCollections({ database, form, set }: StepProps): ReactNode {
  const { name } = database.metadata;
  return (
    <>
      <div className="choices">
        <Radio
          name="where"
          label="Under new names"
          description="The current collections do not change."
          checked={!form.replaces}
          onChange={() => set({ replaces: false })}
        />
        <Radio
          name="where"
          label="In place of the current collections"
          description={`This replaces their later writes. The rest of ${name} keeps running, and does not change.`}
          checked={form.replaces}
          onChange={() => set({ replaces: true })}
        />
      </div>
      {form.replaces ? (
        <>
          <KeepData form={form} set={set} />
          <Checkbox
            label="Pause expiry"
            description="The collections come back without their TTLs, so nothing expires until you set them again."
            checked={form.pausesExpiry}
            onChange={({ target }) => set({ pausesExpiry: target.checked })}
          />
          <Checkbox
            label="Bring back missing users and roles"
            description="Those of each whole database return with their old passwords. An undo does not drop them."
            checked={form.restoresUsers}
            onChange={({ target }) => set({ restoresUsers: target.checked })}
          />
        </>
      ) : (
        <TextInput
          label="Restore as"
          description={restoredNameHelp(form, name)}
          placeholder={restoredName(form)}
          maw={420}
          value={form.restoreAs}
          onChange={({ target }) => set({ restoreAs: target.value })}
        />
      )}
    </>
  );
}

function WhereDatabase({ database, form, set }: StepProps & { form: Answers }): ReactNode {
  const { name } = database.metadata;
  const { edit } = useRights(database);
  const isBackupsOnly = isBackupsOnlySpec(database.spec);
  const isEarlierClone = form.where === 'clone' && form.moment.kind !== 'latest';
  return (
    <>
      <div className="choices">
        <Radio
          name="where"
          label="Into a new database"
          description={
            edit
              ? `${name} keeps running, and does not change.`
              : 'Create a clone in Kubernetes, with spec.dataSource.'
          }
          disabled={!edit}
          checked={form.where === 'clone'}
          onChange={() => set({ where: 'clone' })}
        />
        <Radio
          name="where"
          label="In place"
          description={
            isBackupsOnly
              ? 'Belay only backs this replica set up, so it can replace only selected collections.'
              : `This replaces the data of ${name}, and interrupts its applications.`
          }
          disabled={isBackupsOnly}
          checked={form.where === 'inPlace'}
          onChange={() => set({ where: 'inPlace' })}
        />
      </div>
      {form.where === 'clone' ? (
        <TextInput
          label="Name of the new database"
          placeholder={cloneName(form, name)}
          maw={420}
          value={form.cloneName}
          onChange={({ target }) => set({ cloneName: target.value })}
        />
      ) : (
        <KeepData form={form} set={set} />
      )}
      <Checkbox
        label="Pause expiry"
        description="TTL indexes delete no documents until you choose Resume expiry under Actions."
        checked={form.pausesExpiry || isEarlierClone}
        disabled={isEarlierClone}
        onChange={({ target }) => set({ pausesExpiry: target.checked })}
      />
    </>
  );
}

/** Completes "Restore it as it was …, ". */
function placeText(form: Form, name: string): string {
  if (form.what === 'database')
    return form.where === 'clone'
      ? `into the new database ${cloneName(form, name)}`
      : 'in place of its current data';
  const noun = form.what === 'several' ? 'collections' : 'collection';
  return form.replaces ? `in place of the current ${noun}` : `into the new ${noun} ${restoredName(form)}`;
}

/** Sums up the answers, and opens the plan. */
function Finish({ database, points, form, source }: Props & { form: Answers; source?: Source }): ReactNode {
  const { name, namespace } = database.metadata;
  const [job, setJob] = useState<Job>();
  const { what, where } = form;
  const namespaces = namespacesOf(form);
  const isComplete = source !== undefined && (what === 'database' || namespaces.length > 0);
  const review = (from: Chosen['target'], losses?: readonly Loss[]): void => {
    const open = (title: string, spec: object): void => setJob({ title, kind: 'Restore', spec, losses });
    const whole = { ...from, ...(form.pausesExpiry && { pauseExpiry: true }) };
    const inPlace = { ...whole, previousData: form.keepsData ? 'Keep' : 'Discard' };
    if (what !== 'database' && form.replaces) {
      const spec = { ...inPlace, namespaces, replace: true, ...(form.restoresUsers && { users: 'Include' }) };
      open(`Replace ${formatList(namespaces)} in ${namespace}/${name}`, spec);
    } else if (what !== 'database') {
      const spec = { ...from, namespaces, restoreAs: restoredName(form) };
      open(`Restore ${formatList(namespaces)} as ${spec.restoreAs}`, spec);
    } else if (where === 'inPlace') {
      open(`Restore ${namespace}/${name}`, inPlace);
    } else {
      // A backup that has just finished may not be listed yet. The newest one has the same layout.
      const backup = points.find((each) => each.name === from.backup) ?? points[0]!;
      const spec = cloneSpecOf(database, backup, {
        ...(form.moment.kind === 'latest' && { pauseExpiry: false }),
        ...whole,
      });
      navigate('/new', {
        state: { clone: documentOf('MongoDB', { name: cloneName(form, name), namespace }, spec) },
      });
    }
  };
  const subject = what === 'database' ? name : formatList(namespaces);
  return (
    <div className="card spread finish">
      <div className="wrap" aria-live="polite">
        <strong>
          {isComplete
            ? `Restore ${subject} ${source.text}, ${placeText(form, name)}.`
            : source
              ? 'Enter the collection in step 1.'
              : 'Choose a moment in step 2.'}
        </strong>
        <div className="muted small">Nothing changes until you apply the plan.</div>
      </div>
      <ReviewButton
        key={addressOf(form)}
        database={database}
        selection={what === 'database' ? {} : { namespaces, replace: true }}
        source={isComplete ? source : undefined}
        review={review}
      />
      {job && <JobDialog database={database} job={job} onClose={() => setJob(undefined)} />}
    </div>
  );
}
