import { Button, Menu, useComputedColorScheme, useMantineColorScheme } from '@mantine/core';
import { Component, lazy, type ReactNode, Suspense } from 'react';
import { Link, Route, Switch, useLocation } from 'wouter';
import { CONSOLE_ROUTES, type ConsoleRoute } from '../api/consolePages.ts';
import { useRequest } from './api/action.ts';
import { useGet } from './api/client.ts';
import { IdentityContext, signOut, useCan, useIdentity } from './api/session.ts';
import { Hosts } from './hosts/Hosts.tsx';
import { Incidents } from './incidents/Incidents.tsx';
import logo from './logo.svg';
import { Access } from './pages/Access.tsx';
import { Audit } from './pages/Audit.tsx';
import { Fleet } from './pages/Fleet.tsx';
import { Notifications } from './pages/Notifications.tsx';
import { SignIn } from './pages/SignIn.tsx';
import { Tokens } from './pages/Tokens.tsx';
import { claimDrafts } from './ui/drafts.ts';
import { utc } from './ui/format.ts';
import { Empty, Failure, Loaded, Loading, Notice, SmallButton, Tabs } from './ui/parts.tsx';

const Database = lazy(async () => ({ default: (await import('./database/Database.tsx')).Database }));
const Adopt = lazy(async () => ({ default: (await import('./adopt/Adopt.tsx')).Adopt }));
const Migrate = lazy(async () => ({ default: (await import('./migrate/Migrate.tsx')).Migrate }));
const NewDatabase = lazy(async () => ({ default: (await import('./change/Change.tsx')).NewDatabase }));
const Production = lazy(async () => ({ default: (await import('./pages/Production.tsx')).Production }));
const StoragesPage = lazy(async () => ({ default: (await import('./backups/Storages.tsx')).StoragesPage }));
const IncidentPage = lazy(async () => ({
  default: (await import('./incidents/IncidentPage.tsx')).IncidentPage,
}));

type Params = Readonly<Record<string, string | undefined>>;

const VIEWS: Readonly<Record<ConsoleRoute, (params: Params) => ReactNode>> = {
  '/': () => <Fleet />,
  '/new': () => <NewDatabase />,
  '/adopt': () => <Adopt />,
  '/migrate': () => <Migrate />,
  '/databases/:namespace/:name/:tab?': ({ namespace = '', name = '', tab }) => (
    <Database key={`${namespace}/${name}`} namespace={namespace} name={name} tab={tab} />
  ),
  '/incidents': () => <Incidents />,
  '/incidents/:namespace/:id': ({ namespace = '', id = '' }) => (
    <IncidentPage namespace={namespace} id={id} />
  ),
  '/storages': () => <StoragesPage />,
  '/hosts': () => <Hosts />,
  '/notifications': () => <Notifications />,
  '/production': () => <Production />,
  '/access': () => <Access />,
  '/tokens': () => <Tokens />,
  '/audit': () => <Audit />,
};

export function App({ signInError }: { signInError: Error | null }): ReactNode {
  const session = useGet('GET session', {}, 3000);
  const [path] = useLocation();
  if (!session.data?.identity)
    return (
      <main className="sign-in stack">
        <Loaded query={session}>
          {({ oidcUrl }) => <SignIn oidcUrl={oidcUrl} linkError={signInError} />}
        </Loaded>
      </main>
    );
  claimDrafts(session.data.identity.name);
  return (
    <IdentityContext value={session.data.identity}>
      <a className="skip" href="#main">
        Skip to content
      </a>
      <Header />
      <main id="main" className="stack" data-stale={session.isError} key={session.data.identity.name}>
        {session.isError && (
          <Notice tone="bad" title="Disconnected from the control plane">
            This page shows the state at {utc(session.dataUpdatedAt)} UTC and reconnects automatically.
          </Notice>
        )}
        <Boundary path={path}>
          <Suspense fallback={<Loading />}>
            <Switch>
              {CONSOLE_ROUTES.map((route) => (
                <Route key={route} path={route}>
                  {(params: Params) => VIEWS[route](params)}
                </Route>
              ))}
              <Route>
                <Empty title="This page does not exist" />
              </Route>
            </Switch>
          </Suspense>
        </Boundary>
      </main>
    </IdentityContext>
  );
}

function Header(): ReactNode {
  const { name, role, grants } = useIdentity();
  const [location] = useLocation();
  const { setColorScheme } = useMantineColorScheme();
  const other = useComputedColorScheme() === 'dark' ? 'light' : 'dark';
  const seesHosts = useCan('viewer');
  const administers = useCan('admin');
  const leave = useRequest(signOut);
  const section =
    [
      '/incidents',
      '/storages',
      '/hosts',
      '/notifications',
      '/production',
      '/access',
      '/tokens',
      '/audit',
    ].find((path) => location.startsWith(path)) ?? '/';
  const link = (href: string, text: string): ReactNode => (
    <Link href={href} aria-current={href === section ? 'page' : undefined}>
      {text}
    </Link>
  );
  return (
    <header className="top">
      <Link href="/" className="brand">
        <img src={logo} alt="" width={26} height={26} />
        Belay
      </Link>
      <Tabs label="Main" current={section}>
        {link('/', 'Databases')}
        {link('/incidents', 'Incidents')}
        {link('/storages', 'Storages')}
        {seesHosts && link('/hosts', 'Hosts')}
        {administers && link('/notifications', 'Notifications')}
        {administers && link('/production', 'Checklist')}
        {administers && link('/access', 'Access')}
        {administers && link('/tokens', 'Tokens')}
        {role === 'admin' && link('/audit', 'Audit')}
      </Tabs>
      <Failure error={leave.error} title="You are still signed in" />
      <Menu position="bottom-end">
        <Menu.Target>
          <Button variant="default" size="xs" maw={220}>
            {name.replace(/^oidc:/, '')} ▾
          </Button>
        </Menu.Target>
        <Menu.Dropdown>
          {Object.entries(grants).map(([namespace, held]) => (
            <Menu.Label key={namespace}>
              {held} in {namespace === '*' ? 'all namespaces' : namespace}
            </Menu.Label>
          ))}
          <Menu.Item onClick={() => setColorScheme(other)}>Use the {other} theme</Menu.Item>
          <Menu.Item onClick={() => leave.mutate()}>Sign out</Menu.Item>
        </Menu.Dropdown>
      </Menu>
    </header>
  );
}

interface Caught {
  readonly path?: string;
  readonly error?: Error | undefined;
}

/** Shows an error until the user leaves its page. Also catches a script that is missing because the control plane was upgraded. */
class Boundary extends Component<{ path: string; children: ReactNode }, Caught> {
  override state: Caught = {};
  static getDerivedStateFromError = (error: Error): Caught => ({ error });
  static getDerivedStateFromProps = ({ path }: Caught, state: Caught): Caught | null =>
    path === state.path ? null : { path, error: undefined };

  override render(): ReactNode {
    if (this.state.error === undefined) return this.props.children;
    return (
      <Notice
        tone="bad"
        title="This page could not be shown"
        actions={<SmallButton onClick={() => location.reload()}>Reload</SmallButton>}
      >
        {this.state.error.message}
      </Notice>
    );
  }
}
