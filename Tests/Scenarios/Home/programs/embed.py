"""Embeds the texts of a table with a cached model, and says whether it had to tokenise them."""

import glob
import os

import torch
from datasets import load_dataset
from transformers import AutoModel, AutoTokenizer

NAME = "sentence-transformers/all-MiniLM-L6-v2"
tokenizer, model = AutoTokenizer.from_pretrained(NAME), AutoModel.from_pretrained(NAME)
texts = load_dataset("csv", data_files="texts.csv")["train"]
caches = os.path.expanduser("~/.cache/huggingface")
before = glob.glob(f"{caches}/datasets/**/cache-*.arrow", recursive=True)
tokens = texts.map(lambda row: tokenizer(row["text"]))
after = glob.glob(f"{caches}/datasets/**/cache-*.arrow", recursive=True)
with torch.no_grad():
    vector = model(torch.tensor([tokens[0]["input_ids"]])).pooler_output[0]
print(f"{vector.sum():.3f}", "cached" if before == after else "tokenised")
print(*sorted(os.listdir(f"{caches}/hub/"), key=str.lower), os.path.exists(f"{caches}/token"))
