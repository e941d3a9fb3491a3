/** A database's label. */
import { Group } from '@mantine/core';
import type { ReactNode } from 'react';
import { formatCount } from '../../base/units.ts';
import type { StatusLabel } from '../../model/display/summary.ts';
import { labelTone } from '../ui/format.ts';

export const StatusBadge = ({ label, warnings }: { label: StatusLabel; warnings: number }): ReactNode => (
  <Group gap="2px 8px">
    <span className="pill" data-tone={labelTone(label)} data-solid={label === 'Down'}>
      {label}
    </span>
    {warnings > 0 && <span className="warning-count">{formatCount(warnings, 'warning')}</span>}
  </Group>
);
