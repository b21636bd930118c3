// Switches between dark and light. The page follows the system until the user chooses.

import { Icon } from "./icon";

const root = document.documentElement;
root.dataset.theme = localStorage.getItem("theme") ?? "";

function switchTheme() {
  const isDark = root.dataset.theme
    ? root.dataset.theme === "dark"
    : matchMedia("(prefers-color-scheme: dark)").matches;
  root.dataset.theme = isDark ? "light" : "dark";
  localStorage.setItem("theme", root.dataset.theme);
}

export function ThemeButton() {
  return (
    <button onClick={switchTheme}>
      <Icon name="theme" />
      Switch theme
    </button>
  );
}
