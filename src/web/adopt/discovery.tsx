/** The parts that the pages for adopting and migrating share. */
import { FileInput, SimpleGrid, TextInput } from '@mantine/core';
import type { ReactNode } from 'react';
import type { Finding } from '../../api/external.ts';
import { formatBytes, formatCount, KIB } from '../../base/units.ts';
import { Notice, Pill, Table } from '../ui/parts.tsx';

const MAX_FILE = 256 * KIB;
const FILES = {
  keyfile: ['Keyfile', 'A copy of the file that security.keyFile names'],
  certificatePem: ['Certificate for the new members', 'With TLS: key and certificate from the same CA'],
  caPem: ['CA certificate', 'If the members use TLS with your own CA'],
  clientPem: ['Client certificate', 'If the members require one: key and certificate'],
} as const;
export type FileField = keyof typeof FILES;
export type Files = Readonly<Partial<Record<FileField, File | null>>>;
export const TLS_FILES = ['caPem', 'clientPem'] as const;

export async function readFiles<Field extends FileField>(
  files: Files,
  fields: readonly Field[],
): Promise<Partial<Record<Field, string>>> {
  const texts: Partial<Record<Field, string>> = {};
  for (const field of fields) {
    const file = files[field];
    if (file && file.size > MAX_FILE) throw new Error(`${file.name} is larger than ${formatBytes(MAX_FILE)}`);
    if (file) texts[field] = await file.text();
  }
  return texts;
}

export const FileInputs = ({
  fields,
  files,
  onChange,
}: {
  fields: readonly FileField[];
  files: Files;
  onChange: (files: Files) => void;
}): ReactNode => (
  <SimpleGrid cols={{ base: 1, sm: 2 }}>
    {fields.map((field) => (
      <FileInput
        key={field}
        name={field}
        label={FILES[field][0]}
        description={FILES[field][1]}
        placeholder={<span className="muted">Choose a file</span>}
        clearable
        clearButtonProps={{ 'aria-label': `Remove ${FILES[field][0]}` }}
        value={files[field] ?? null}
        onChange={(file) => onChange({ ...files, [field]: file })}
      />
    ))}
  </SimpleGrid>
);

interface Names {
  readonly name: string;
  readonly namespace: string;
}

export const NameInputs = ({
  value,
  onChange,
}: {
  value: Names;
  onChange: (change: Partial<Names>) => void;
}): ReactNode => (
  <SimpleGrid cols={{ base: 1, sm: 2 }}>
    <TextInput
      label="Name in Belay"
      required
      value={value.name}
      onChange={(e) => onChange({ name: e.target.value })}
    />
    <TextInput
      label="Namespace"
      required
      value={value.namespace}
      onChange={(e) => onChange({ namespace: e.target.value })}
    />
  </SimpleGrid>
);

/** `verb` names the button that made the report. */
export function Findings({ findings, verb }: { findings: readonly Finding[]; verb: string }): ReactNode {
  const blockers = findings.filter(({ level }) => level === 'blocker').length;
  return (
    <>
      {blockers > 0 && (
        <Notice tone="bad" title={`Fix ${formatCount(blockers, 'blocker')}, then ${verb} again`}>
          Nothing was changed.
        </Notice>
      )}
      <Table
        rows={findings}
        rowKey={({ code, message }) => code + message}
        empty={null}
        columns={{
          Level: ({ level }) => <Pill tone={level === 'blocker' ? 'bad' : 'warn'}>{level}</Pill>,
          Finding: ({ message }) => message,
          Fix: ({ fix }) => fix,
        }}
      />
    </>
  );
}
