import type { ReactNode } from 'react';
import type { SlowQuery } from '../../protocol/queries.ts';
import './queries.css';

export const Shape = ({ of }: { of: Pick<SlowQuery, 'namespace' | 'operation' | 'shape'> }): ReactNode => (
  <div className="shape">
    <strong>{of.operation}</strong> {of.namespace}
    {of.shape && <code>{of.shape}</code>}
  </div>
);
