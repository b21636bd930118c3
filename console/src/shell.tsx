// Shows the navigation, and the page that the URL names.

import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { logOut } from "./api";
import { Backups } from "./pages/backups";
import { Data } from "./pages/data";
import { MODELS } from "./pages/data/models";
import { Overview } from "./pages/overview";
import { Settings } from "./pages/settings";
import { Users } from "./pages/users";
import { link, useRoute } from "./route";
import { type Session, useSession } from "./session";
import { Icon, type IconName } from "./ui/icon";
import { Brand, Heading } from "./ui/layout";
import { ThemeButton } from "./ui/theme";

interface Entry {
  name: string;
  title: string;
  icon: IconName;
  show: (path: string[]) => ComponentChildren;
}

/** Returns the pages that the user may open, by section. */
function sections(session: Session): Record<string, Entry[]> {
  const cluster: Entry[] = [
    { name: "overview", title: "Overview", icon: "pulse", show: () => <Overview /> },
    { name: "backups", title: "Restore points", icon: "clock", show: () => <Backups /> },
    { name: "settings", title: "Settings", icon: "sliders", show: () => <Settings /> },
  ];
  const models = MODELS.filter((model) => session.models.includes(model.protocol));
  return {
    ...(session.may_describe_cluster && { Cluster: cluster }),
    Data: models.map((model) => ({ ...model, show: (path) => <Data key={model.name} model={model} path={path} /> })),
    Access: [{ name: "users", title: "Users and grants", icon: "user", show: ([name]) => <Users selected={name} /> }],
  };
}

export function Shell() {
  const session = useSession();
  const route = useRoute();
  const [name, ...path] = route;
  const [isMenuOpen, setMenuOpen] = useState(false);
  const main = useRef<HTMLElement>(null);
  const pages = sections(session);
  const current = Object.values(pages)
    .flat()
    .find((entry) => !name || entry.name === name);
  useLayoutEffect(() => {
    document.title = `${current?.title ?? "No such page"} · Holdfast`;
    setMenuOpen(false);
    // The keyboard continues in the new page.
    main.current!.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [route]);
  return (
    <div class="shell">
      <aside class={isMenuOpen ? "open" : ""}>
        <header>
          <Brand />
          <button class="menu" aria-expanded={isMenuOpen} onClick={() => setMenuOpen(!isMenuOpen)}>
            Menu
          </button>
        </header>
        <nav aria-label="Pages">
          {Object.entries(pages).map(([section, entries]) => (
            <div>
              <p>{section}</p>
              {entries.map((entry) => (
                <a href={link(entry.name)} aria-current={entry === current && "page"}>
                  <Icon name={entry.icon} />
                  {entry.title}
                </a>
              ))}
            </div>
          ))}
        </nav>
        <footer>
          <ThemeButton />
          {session.user && (
            <button onClick={logOut}>
              <Icon name="user" />
              <span class="clipped">Log out {session.user}</span>
            </button>
          )}
          <small>
            Node {session.node} · version {session.version}
          </small>
        </footer>
      </aside>
      <main ref={main} tabIndex={-1}>
        {current?.show(path) ?? (
          <Heading title="No such page" about="This page does not exist, or you may not see it." />
        )}
      </main>
    </div>
  );
}
