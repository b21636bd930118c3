// Provides forms and dialogs. The browser's own dialog keeps the focus, and closes with Escape.

import type { ComponentChildren as Children } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { useAction } from "../requests";
import { Failure } from "./status";

interface FormProps {
  label: string;
  submit: (fields: Record<string, string>) => Promise<unknown>;
  children: Children;
}

export function Form({ label, submit, children }: FormProps) {
  const { run, isBusy, error } = useAction();
  const onSubmit = (event: Event) => {
    event.preventDefault();
    const form = event.currentTarget as HTMLFormElement;
    run(async () => {
      await submit(Object.fromEntries(new FormData(form)) as Record<string, string>);
      form.closest("dialog")?.close();
    });
  };
  return (
    <form class="body" onSubmit={onSubmit}>
      {children}
      <Failure error={error} />
      <button class="primary" aria-busy={isBusy}>
        {label}
      </button>
    </form>
  );
}

export function Dialog({ title, onClose, children }: { title: string; onClose: () => void; children: Children }) {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    dialog.current!.showModal();
    dialog.current!.querySelector<HTMLElement>("input, select")?.focus();
  }, []);
  return (
    <dialog class="card" ref={dialog} aria-label={title} onClose={onClose}>
      <header>
        <h2>{title}</h2>
        <button onClick={() => dialog.current!.close()}>Close</button>
      </header>
      {children}
    </dialog>
  );
}

/** A button that opens a form in a dialog. */
export function FormButton({ kind, ...form }: FormProps & { kind?: "primary" | "danger" }) {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <button class={kind} onClick={() => setOpen(true)}>
        {form.label}
      </button>
      {isOpen && (
        <Dialog title={form.label} onClose={() => setOpen(false)}>
          <Form {...form} />
        </Dialog>
      )}
    </>
  );
}
