"""Writes an embedding of 384 32-bit floats for each line of a text file, for `npm run bench -- vectors`.

python3 -m pip install numpy onnxruntime huggingface_hub tokenizers
python3 scripts/bench/embed.py LINES.txt OUTPUT.f32
"""

import sys

import numpy
from huggingface_hub import hf_hub_download
from onnxruntime import InferenceSession
from tokenizers import Tokenizer

MODEL = "Xenova/all-MiniLM-L6-v2"
TOKENS_MAX = 16
BATCH_LENGTH = 128

source, target = sys.argv[1:]
session = InferenceSession(hf_hub_download(MODEL, "onnx/model_quantized.onnx"))
tokenizer = Tokenizer.from_file(hf_hub_download(MODEL, "tokenizer.json"))
tokenizer.no_padding()
tokenizer.enable_truncation(TOKENS_MAX)
with open(source, encoding="utf-8") as lines:
    tokens = [encoded.ids for encoded in tokenizer.encode_batch(lines.read().splitlines())]

embeddings = numpy.empty((len(tokens), 384), "<f4")
# Lines of one length need no padding.
for length in range(1, TOKENS_MAX + 1):
    places = [place for place, ids in enumerate(tokens) if len(ids) == length]
    for start in range(0, len(places), BATCH_LENGTH):
        batch = places[start : start + BATCH_LENGTH]
        ids = numpy.array([tokens[place] for place in batch])
        inputs = {"input_ids": ids, "attention_mask": numpy.ones_like(ids), "token_type_ids": numpy.zeros_like(ids)}
        embeddings[batch] = session.run(None, inputs)[0].mean(axis=1)
(embeddings / numpy.linalg.norm(embeddings, axis=1, keepdims=True)).tofile(target)
