// Draws the icons, each as one path on a grid of 16 by 16.

const CIRCLE = "M8 2a6 6 0 1 0 0 12A6 6 0 0 0 8 2";
const PATHS = {
  logo: "M5.25 4.5v7M10.75 4.5v7M5.25 8h5.5",
  pulse: "M1 8h3l2-5 4 10 2-5h3",
  clock: `${CIRCLE}M8 5v3l2 2`,
  sliders: "M2 4h12M2 8h12M2 12h12M5 2.5v3M11 6.5v3M7 10.5v3",
  database: "M3 4c0-2.6 10-2.6 10 0S3 6.6 3 4v8c0 2.6 10 2.6 10 0V4M3 8c0 2.6 10 2.6 10 0",
  table: "M2 3h12v10H2zM2 6.5h12M6 3v10",
  log: "M2 4v8M5 4v8M8 8h6M11 5l3 3-3 3",
  group: "M2 8h12M14 3H9L6 8l3 5h5",
  bucket: "M2 3h12l-2 11H4zM3 6.5h10",
  tree: "M2 2h5v3H2zM4.5 5v8H13M4.5 9H13",
  key: "M5 5a3 3 0 1 0 0 6 3 3 0 0 0 0-6M8 8h6v3M11.5 8v2",
  user: "M8 2a3 3 0 1 0 0 6 3 3 0 0 0 0-6M2.5 14c1-4.5 10-4.5 11 0",
  theme: `${CIRCLE}v12M8 5h5M8 8h6M8 11h5`,
  good: `${CIRCLE}M5.5 8l2 2 3-4`,
  warning: "M8 2l6.5 12h-13zM8 6.5v3M8 11.7v.1",
  bad: `${CIRCLE}M6 6l4 4M10 6l-4 4`,
};

export type IconName = keyof typeof PATHS;

export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}
