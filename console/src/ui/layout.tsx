// Provides the parts from which pages are made: headings, cards and tables.

import type { ComponentChildren as Children } from "preact";
import { Icon } from "./icon";

export function Brand() {
  return (
    <span class="brand">
      <Icon name="logo" />
      Holdfast
    </span>
  );
}

export function Heading({ title, about, children }: { title: string; about: string; children?: Children }) {
  return (
    <header class="heading">
      <div>
        <h1>{title}</h1>
        <p class="muted">{about}</p>
      </div>
      <div class="row">{children}</div>
    </header>
  );
}

export function Card({ title, tools, children }: { title: Children; tools?: Children; children: Children }) {
  return (
    <section class="card" aria-label={typeof title === "string" ? title : undefined}>
      <header>
        <h2>{title}</h2>
        <div class="row">{tools}</div>
      </header>
      {children}
    </section>
  );
}

export function Figure({ title, value, about }: { title: string; value?: Children; about?: Children }) {
  return (
    <section class="card figure" aria-label={title}>
      <span class="muted">{title}</span>
      <strong>{value ?? "–"}</strong>
      <small>{about}</small>
    </section>
  );
}

export function Table({ titles, rows, empty }: { titles: Children[]; rows: Children[][]; empty?: Children }) {
  if (rows.length === 0) return <p class="empty">{empty}</p>;
  return (
    <div class="scroller" tabIndex={0}>
      <table>
        <thead>
          <tr>
            {titles.map((title) => (
              <th scope="col">{title}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((cells) => (
            <tr>
              {cells.map((cell) => (
                <td>{cell}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
