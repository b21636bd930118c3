"""A client of the HTTP API that checks every response against the node's OpenAPI description."""

import os
import re

import requests

from helpers.checks import expect

URL = "http://" + os.environ["HOLDFAST_HTTP"]
TYPES = {dict: "object", list: "array", str: "string", int: "integer", bool: "boolean", type(None): "null"}
KEYWORDS = {
    "type",
    "enum",
    "oneOf",
    "items",
    "required",
    "properties",
    "additionalProperties",
    "minProperties",
    "maxProperties",
    "description",
}

plain = requests.Session()
plain.trust_env = False
DESCRIPTION = plain.get(URL + "/openapi.json").json()


def resolve(part):
    if "$ref" not in part:
        return part
    _, components, kind, name = part["$ref"].split("/")
    return DESCRIPTION[components][kind][name]


def faults(value, schema):
    """Yields the differences from a schema. Unlike in JSON Schema, a property without a description is one too."""
    schema = resolve(schema)
    expect(schema.keys() - KEYWORDS, set(), "unchecked keywords")
    if "oneOf" in schema:
        if sum(not any(faults(value, choice)) for choice in schema["oneOf"]) != 1:
            yield f"{value} is not one of {schema}"
    elif value not in schema["enum"] if "enum" in schema else TYPES[type(value)] not in schema["type"]:
        yield f"{value} is not {schema}"
    elif isinstance(value, list):
        yield from (fault for item in value for fault in faults(item, schema["items"]))
    elif isinstance(value, dict):
        yield from (f"{name} is missing" for name in schema.get("required", []) if name not in value)
        if not schema.get("minProperties", 0) <= len(value) <= schema.get("maxProperties", len(value)):
            yield f"{value} has too few or too many properties"
        for name, item in value.items():
            described = schema.get("properties", {}).get(name, schema.get("additionalProperties"))
            yield from faults(item, described) if described else [f"{name} is not described"]


def check_response(method, path, response):
    (responses,) = (
        operations[method]["responses"]
        for pattern, operations in DESCRIPTION["paths"].items()
        if re.fullmatch(re.sub("{.*?}", "[^/]+", pattern), path)
    )
    described = resolve(responses.get(str(response.status_code), responses["default"]))
    content = described["content"][response.headers["content-type"].split(";")[0]]
    if "schema" in content:
        expect(list(faults(response.json(), content["schema"])), [], path)


class Api:
    def __init__(self, name=None, password=None):
        self.headers = {"x-holdfast-order": "1"}
        if name:
            self.headers["authorization"] = "Bearer " + self.post("/login", name=name, password=password)["token"]

    def call(self, method, route, status=200, headers=None, **options):
        """Sends a request. Any status is accepted if `status` is None."""
        response = plain.request(method, URL + route, headers=self.headers | (headers or {}), **options)
        expect(
            response.status_code,
            status or response.status_code,
            f"{route} {str(options):.200} {response.content[:300]}",
        )
        check_response(method, route, response)
        return response

    def get(self, route, status=200, **parameters):
        return self.call("get", route, status, params=parameters).json()

    def post(self, route, status=200, **body):
        return self.call("post", route, status, json=body or None).json()

    def execute(self, model, text, status=200, **more):
        return self.post(f"/data/{model}/statements", status, text=text, **more)

    def upload(self, path, content, status=200):
        self.call(
            "post", "/data/s3/content", status, {"content-type": "text/html"}, params={"path": path}, data=content
        )

    def pages(self, model, *path, limit=100, cursor=None):
        while True:
            page = self.get(f"/data/{model}", path=path, limit=limit, cursor=cursor)
            assert len(page["rows"]) <= limit
            yield page["rows"]
            # The last page of records repeats its cursor.
            if page["next"] in (None, cursor):
                return
            cursor = page["next"]

    def cells(self, model, *path, **options):
        return [row["cells"] for rows in self.pages(model, *path, **options) for row in rows]

    def names(self, model, *path, **options):
        return [cells[0] for cells in self.cells(model, *path, **options)]
